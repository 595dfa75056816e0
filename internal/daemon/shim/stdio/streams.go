// SPDX-License-Identifier: Apache-2.0

package stdio

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Streams transfers the input and output of one process.
type Streams struct {
	ended func(names []string, kept Files)

	mu      sync.Mutex
	files   Files
	outputs int           // number that have not ended
	drained chan struct{} // closed when outputs is 0
	exited  chan struct{} // closed when the process has ended
	closed  chan struct{} // closed by Close
	cut     bool          // an output was ended while other processes still had it open
}

// quietTimeout is how long processes that were left behind may keep an output
// open without writing to it. The kubelet waits for the end of a probe's output,
// which would take hours if the probe left a process in the background.
const quietTimeout = 5 * time.Second

// Copy starts to transfer data between files that Open returned, or that were
// held since. When a stream ends, it calls ended with the names of the files that
// are no longer needed, and with a file to hold in their place: an end of a fifo
// that keeps unread data, and does not prevent the reader from seeing the end.
//
// An output does not end before its process: containerd takes the end of the
// output for the end of the process and closes its input, but `cat > file` has no
// output from the start.
func Copy(files Files, ended func(names []string, kept Files)) *Streams {
	s := &Streams{files: files, ended: ended, drained: make(chan struct{}), exited: make(chan struct{}), closed: make(chan struct{})}
	// No stream may end before all are counted.
	s.mu.Lock()
	defer s.mu.Unlock()
	terminal := files[Terminal]
	for _, o := range []struct{ from, to string }{{stdoutPipe, stdoutSink}, {stderrPipe, stderrSink}} {
		from, to := files[o.from], files[o.to]
		if o.from == stdoutPipe && terminal != nil {
			from = terminal
		}
		if from != nil && to != nil {
			s.outputs++
			go func() {
				s.moveOutput(to, from)
				s.outputEnded(o.from, o.to)
			}()
		}
		if name := o.to + tail; files[name] != nil {
			go s.offer(name)
		}
	}
	if s.outputs == 0 {
		close(s.drained)
	}
	from, to := files[stdinFifo], files[stdinPipe]
	if terminal != nil {
		to = terminal
	}
	if from != nil && to != nil {
		go func() {
			move(to, from, nil) //nolint:errcheck // the input has ended, whatever the reason
			s.inputEnded()
		}()
	}
	return s
}

// ProcessEnded reports that the process has ended. Its outputs end when all data
// is transferred, or when other processes that have them open have not written
// for quietTimeout.
func (s *Streams) ProcessEnded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.exited)
	// Another process may hang in the kernel while it holds the lock of a pipe.
	go makeRoom(s.files[stdoutSink], s.files[stdoutPipe])
	go makeRoom(s.files[stderrSink], s.files[stderrPipe])
	for _, name := range []string{stdoutPipe, stderrPipe, Terminal} {
		if f := s.files[name]; f != nil {
			f.SetReadDeadline(time.Unix(1, 0)) //nolint:errcheck // without deadlines Delete ends the output
		}
	}
}

func (s *Streams) moveOutput(to, from *os.File) {
	sizes := newSizer(to, from)
	_, err := drain(to, from, &sizes)
	for errors.Is(err, os.ErrDeadlineExceeded) { // the process has ended
		var moved int64
		if err = from.SetReadDeadline(time.Now().Add(quietTimeout)); err == nil {
			moved, err = drain(to, from, nil)
		}
		if errors.Is(err, os.ErrDeadlineExceeded) && moved == 0 && unread(from) == 0 {
			s.mu.Lock()
			s.cut = true
			s.mu.Unlock()
			return
		}
	}
	select {
	case <-s.exited:
	case <-s.closed:
	}
}

// Cut reports whether an output was ended while other processes still had it
// open.
func (s *Streams) Cut() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cut
}

// tail is appended to the name of a sink for the file that keeps unread data.
const tail = ".tail"

// outputEnded makes the end visible to the reader, which does not see it while
// the fifo has a writer.
func (s *Streams) outputEnded(from, to string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := Files{}
	if sink := s.files[to]; sink != nil {
		if end := reopen(sink, os.O_RDONLY); end != nil {
			name := to + tail
			kept[name], s.files[name] = end, end
			go s.offer(name)
		}
	}
	names := []string{from, to}
	if s.files[Terminal] != nil && from == stdoutPipe {
		names = append(names, Terminal)
	}
	s.close(names)
	s.ended(names, kept)
	if s.outputs--; s.outputs == 0 {
		close(s.drained)
	}
}

// inputEnded passes on the end of the input. A terminal has none, so it is hung
// up.
func (s *Streams) inputEnded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := []string{stdinFifo, stdinKeep, stdinPipe}
	if s.files[Terminal] != nil {
		names = append(names, Terminal)
	}
	s.close(names)
	s.ended(names, nil)
}

func (s *Streams) close(names []string) {
	for _, name := range names {
		if f := s.files[name]; f != nil {
			f.Close()
			delete(s.files, name)
		}
	}
}

// offerEvery is the interval at which offer opens the fifo for writing.
const offerEvery = 100 * time.Millisecond

// offer unblocks a reader that opens the fifo after the output has ended.
// containerd waits in open(2) for a writer (github.com/containerd/fifo), which
// must not be in vain while the fifo has unread data.
func (s *Streams) offer(name string) {
	tick := time.NewTicker(offerEvery)
	defer tick.Stop()
	for range tick.C {
		s.mu.Lock()
		f := s.files[name]
		if f == nil || unread(f) == 0 {
			s.mu.Unlock()
			return
		}
		if writer := reopen(f, os.O_WRONLY); writer != nil {
			writer.Close()
		}
		s.mu.Unlock()
	}
}

// unread returns how many bytes are in a fifo.
func unread(f *os.File) int {
	n := 0
	if raw, err := f.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) { n, _ = unix.IoctlGetInt(int(fd), unix.TIOCINQ) }) //nolint:errcheck // a closed one has none
	}
	return n
}

// reopen opens a fifo again with other flags. It returns nil if f is no fifo.
func reopen(f *os.File, flag int) *os.File {
	raw, err := f.SyscallConn()
	if err != nil {
		return nil
	}
	var other *os.File
	err = raw.Control(func(fd uintptr) {
		var stat unix.Stat_t
		if unix.Fstat(int(fd), &stat) == nil && stat.Mode&unix.S_IFMT == unix.S_IFIFO {
			other, _ = os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", fd), flag|unix.O_NONBLOCK, 0)
		}
	})
	if err != nil {
		return nil
	}
	return other
}

// CloseStdin ends the input when containerd's end is closed too.
func (s *Streams) CloseStdin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.close([]string{stdinKeep})
	s.ended([]string{stdinKeep}, nil)
}

// Drain waits until all output has been transferred, up to the limit: a process
// that was left behind may still have the pipes open.
func (s *Streams) Drain(limit time.Duration) error {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-s.drained:
		return nil
	case <-timer.C:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.cut = true
		return fmt.Errorf("output did not end within %v", limit)
	}
}

// Resize changes the size of the terminal, if there is one.
func (s *Streams) Resize(width, height uint16) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.files[Terminal]
	if f == nil {
		return nil
	}
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var ioctl error
	err = raw.Control(func(fd uintptr) {
		ioctl = unix.IoctlSetWinsize(int(fd), unix.TIOCSWINSZ, &unix.Winsize{Row: height, Col: width})
	})
	return errors.Join(err, ioctl)
}

// Close ends all streams and closes all files.
func (s *Streams) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files.Close()
	s.files = Files{}
	close(s.closed)
}
