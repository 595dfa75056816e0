// SPDX-License-Identifier: Apache-2.0

package stdio

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Spec has the source of the input and the destinations of the output, as
// containerd passes them: the path of a fifo or another file, a URI (fifo, file,
// binary, binary-v2), or nothing for /dev/null.
type Spec struct {
	Terminal bool   `json:"Terminal"`
	Stdin    string `json:"Stdin"`
	Stdout   string `json:"Stdout"`
	Stderr   string `json:"Stderr"`
}

// Names of the files that are held for a process.
const (
	stdinFifo  = "stdin.fifo"  // the fifo that containerd writes to
	stdinKeep  = "stdin.keep"  // a writing end of it, so that it does not end by itself
	stdinPipe  = "stdin.pipe"  // the pipe that the process reads
	stdoutPipe = "stdout.pipe" // the pipe that the process writes to
	stdoutSink = "stdout.sink" // destination of the output
	stderrPipe = "stderr.pipe"
	stderrSink = "stderr.sink"
	// Terminal is the controlling side of a terminal.
	Terminal = "terminal"
)

// Files are open files by name.
type Files map[string]*os.File

// Close closes all files.
func (f Files) Close() {
	for _, file := range f {
		file.Close()
	}
}

// Wanted is a file of containerd to open, with its flags for open(2).
type Wanted struct {
	Name, Path string
	Flags      int
}

// Open creates pipes for a process's input and output. It returns the shim's
// ends, the files for the process (standard input, output and error), and the
// files of containerd to open. The pipes belong to the user and group that the
// process may open them as. With a terminal the process gets /dev/null, and the
// terminal later. logger must be nil unless a program receives the output.
func Open(s Spec, uid, gid int, logger *Logger) (ours Files, process []*os.File, wanted []Wanted, err error) {
	ours = Files{}
	wanted, err = s.wanted(logger != nil)
	if err == nil {
		process, err = ours.pipes(s, uid, gid, logger)
	}
	if err == nil && s.Terminal && logger != nil {
		ours[stdoutSink], err = pollable(logger.takeInput(0))
	}
	if err != nil {
		ours.Close()
		CloseAll(process)
		return nil, nil, nil, err
	}
	return ours, process, wanted, nil
}

// wanted lists the files that containerd named.
func (s Spec) wanted(logged bool) ([]Wanted, error) {
	var all []Wanted
	if s.Stdin != "" {
		path, err := localPath(s.Stdin)
		if err != nil {
			return nil, err
		}
		// Open it for reading first: a fifo without a reader cannot be opened for
		// writing.
		all = append(all, Wanted{stdinFifo, path, os.O_RDONLY | unix.O_NONBLOCK}, Wanted{stdinKeep, path, os.O_WRONLY | unix.O_NONBLOCK})
	}
	if logged {
		return all, nil
	}
	for _, o := range []struct{ name, to string }{{stdoutSink, s.Stdout}, {stderrSink, s.Stderr}} {
		if o.to == "" || s.Terminal && o.name == stderrSink {
			continue
		}
		path, err := localPath(o.to)
		if err != nil {
			return nil, err
		}
		flags, err := sinkFlags(path)
		if err != nil {
			return nil, err
		}
		all = append(all, Wanted{o.name, path, flags})
	}
	return all, nil
}

// sinkFlags returns the flags to open an output's destination. A fifo is opened
// for reading as well: then it neither breaks nor loses its content while it has
// no other reader.
func sinkFlags(path string) (int, error) {
	info, err := os.Stat(path)
	switch {
	case err == nil && info.Mode()&fs.ModeNamedPipe != 0:
		return os.O_RDWR | unix.O_NONBLOCK, nil
	case errors.Is(err, fs.ErrNotExist):
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return 0, fmt.Errorf("create the directory of an output file: %w", err)
		}
	case err != nil:
		return 0, fmt.Errorf("check the destination of the output: %w", err)
	}
	// Not O_APPEND: the kernel does not splice into such a file.
	return os.O_WRONLY | os.O_CREATE, nil
}

// CloseAll closes files.
func CloseAll(files []*os.File) {
	for _, f := range files {
		f.Close()
	}
}

// pipes creates the process's three files, and keeps the other ends of the pipes.
func (f Files) pipes(s Spec, uid, gid int, logger *Logger) (process []*os.File, err error) {
	for i, name := range []string{stdinPipe, stdoutPipe, stderrPipe} {
		var file *os.File
		switch {
		case s.Terminal, i == 0 && s.Stdin == "", i == 1 && s.Stdout == "", i == 2 && s.Stderr == "":
			file, err = os.OpenFile(os.DevNull, os.O_RDWR, 0)
		case i > 0 && logger != nil:
			file = logger.takeInput(i - 1)
		default:
			file, f[name], err = pipe(i == 0, uid, gid)
		}
		if err != nil {
			return process, err
		}
		process = append(process, file)
	}
	return process, nil
}

// pipe creates a pipe. The process's end is blocking, as programs expect; the
// shim's is not, so that the Go runtime's poller waits for it.
func pipe(reads bool, uid, gid int) (process, ours *os.File, err error) {
	var p [2]int
	if err := unix.Pipe2(p[:], unix.O_CLOEXEC); err != nil {
		return nil, nil, fmt.Errorf("make a pipe: %w", err)
	}
	theirs, own := p[1], p[0]
	if reads {
		theirs, own = p[0], p[1]
	}
	err = errors.Join(unix.Fchown(theirs, uid, gid), unix.SetNonblock(own, true))
	process, ours = os.NewFile(uintptr(theirs), "pipe"), os.NewFile(uintptr(own), "pipe")
	if err != nil {
		process.Close()
		ours.Close()
		return nil, nil, fmt.Errorf("prepare a pipe for user %d: %w", uid, err)
	}
	return process, ours, nil
}

// pollable replaces f by a file that the Go runtime's poller supports.
func pollable(f *os.File) (*os.File, error) {
	defer f.Close()
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err == nil {
		err = unix.SetNonblock(fd, true)
	}
	if err != nil {
		return nil, fmt.Errorf("use the pipe to the logging program: %w", err)
	}
	return os.NewFile(uintptr(fd), f.Name()), nil
}

// localPath returns the path of a fifo or file, given as a path or URI.
func localPath(to string) (string, error) {
	if filepath.IsAbs(to) {
		return to, nil
	}
	u, err := url.Parse(to)
	if err != nil {
		return "", fmt.Errorf("input or output %q: %w", to, err)
	}
	if u.Scheme != "fifo" && u.Scheme != "file" {
		return "", fmt.Errorf("input or output %q: not a path, nor a URI of fifo, file, binary or binary-v2", to)
	}
	return u.Path, nil
}
