// SPDX-License-Identifier: Apache-2.0

package restic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/system/storefile"
)

// Repository is one that a handler serves by restic's REST protocol. Only one command may run in its Work directory at a time.
type Repository struct {
	Program  string
	Password string
	Backend  Backend
	// Work is a private directory for restic's cache, which is created if necessary.
	Work string
}

// Backend serves a repository.
type Backend interface {
	http.Handler
	// Failure returns why the last request was not served, or nil. It explains more than restic's error.
	Failure() error
}

// Volume is the path that the directory of a volume has in its snapshots.
const Volume = "/volume"

// Error is a failure of restic.
type Error struct {
	Command string
	Code    int
	Output  string
}

func (e *Error) Error() string {
	return fmt.Sprintf("restic %s: exit code %d: %s", e.Command, e.Code, e.Output)
}

// run executes restic. With a directory, restic has that at Volume, and sees no other file of the host: it opens
// files by their paths, so a pod could lead it anywhere by replacing a directory with a link.
func (r Repository) run(ctx context.Context, directory string, out io.Writer, args ...string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop, err := r.serve(cancel)
	if err != nil {
		return fmt.Errorf("prepare restic's directory: %w", err)
	}
	defer stop()
	cmd := exec.CommandContext(ctx, r.Program, args...)
	var stderr tail
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = r.Work, out, &stderr, time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	root := "/proc/self/cwd" // the path of a socket has at most 107 bytes
	if directory != "" {
		root, cmd.Path, cmd.Dir, cmd.SysProcAttr.Chroot = "", "/restic", "/", r.Work
	}
	cmd.Env = []string{
		"RESTIC_REPOSITORY=rest:http+unix://" + root + "/socket:/", "RESTIC_PASSWORD=" + r.Password,
		"RESTIC_CACHE_DIR=" + root + "/cache", "TMPDIR=" + root + "/tmp", fmt.Sprint("GOMAXPROCS=", min(runtime.NumCPU(), maxCores)),
	}
	ended := make(chan error)
	go func() {
		runtime.LockOSThread() // and the thread ends, with its priority and its mounts
		ended <- r.runInThread(cmd, directory)
	}()
	err = <-ended
	if exit, is := errors.AsType[*exec.ExitError](err); is {
		err = &Error{args[0], exit.ExitCode(), stderr.String()}
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), r.Backend.Failure(), err)
	}
	return nil
}

const (
	// maxCores bounds restic's memory, which grows with its number of threads.
	maxCores = 4
	niceness = 10
)

func (r Repository) runInThread(cmd *exec.Cmd, directory string) error {
	_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), niceness) // a sandbox that forbids it sets its own
	if directory == "" {
		return cmd.Run()
	}
	err := unix.Unshare(unix.CLONE_NEWNS)
	if err == nil {
		err = unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, "")
	}
	if err == nil {
		err = unix.Mount(r.Program, filepath.Join(r.Work, "restic"), "", unix.MS_BIND, "")
	}
	if err == nil {
		err = unix.Mount(directory, filepath.Join(r.Work, Volume), "", unix.MS_BIND|unix.MS_REC, "")
	}
	if err != nil {
		return fmt.Errorf("mount %s for restic: %w", directory, err)
	}
	return cmd.Run()
}

// patience is how long the backend may fail. restic itself repeats a request for 15 minutes.
const patience = time.Minute

// serve relays the socket in the Work directory to the backend.
func (r Repository) serve(giveUp func(error)) (stop func(), err error) {
	in := func(name string) string { return filepath.Join(r.Work, name) }
	err = errors.Join(os.RemoveAll(in("tmp")), os.RemoveAll(in("socket")), os.MkdirAll(in("tmp"), 0o700), os.MkdirAll(in(Volume), 0o700),
		os.WriteFile(in("restic"), nil, 0o700))
	if err != nil {
		return nil, err
	}
	work, err := os.Open(r.Work)
	if err != nil {
		return nil, err
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: fmt.Sprintf("/proc/self/fd/%d/socket", work.Fd())})
	if err = errors.Join(err, work.Close()); err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false) // its path is no longer valid
	server := &http.Server{Handler: r.Backend, ErrorLog: log.New(io.Discard, "", 0)}
	go func() { _ = server.Serve(l) }() // restic reports a socket that does not answer
	worked := time.Now()
	stopWatch := poll.Every(time.Second, func() {
		if err := r.Backend.Failure(); err == nil {
			worked = time.Now()
		} else if time.Since(worked) > patience {
			giveUp(err)
		}
	})
	return func() {
		stopWatch()
		_ = server.Close() // restic has ended
	}, nil
}

// tail keeps the end of a program's messages.
type tail struct{ text []byte }

func (t *tail) Write(p []byte) (int, error) {
	const most = 600
	t.text = append(t.text, p...)
	t.text = t.text[max(len(t.text)-most, 0):]
	return len(p), nil
}

func (t *tail) String() string {
	return strings.Join(strings.Fields(strings.ToValidUTF8(string(t.text), "")), " ")
}

// RemoveOldCaches deletes the Work directories in a directory that were not used for a week.
func RemoveOldCaches(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if info, failed := e.Info(); failed == nil && time.Since(info.ModTime()) > 7*24*time.Hour {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return storefile.IgnoreMissing(err)
}
