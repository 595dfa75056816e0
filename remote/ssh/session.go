// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	xssh "golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/remote"
)

// Session is a command that runs on the host. Reading returns its standard
// output, writing goes to its standard input; both may happen at once. When the
// context it was started with ends, or the connection, all calls return and the
// command is ended: its input is closed and it gets SIGTERM. OpenSSH does not
// deliver signals to root's commands (seen with 9.2), so commands that must not
// continue have to watch for the end of their input.
type Session struct {
	conn   *Conn
	cmd    remote.Cmd
	on     *transport
	raw    *xssh.Session
	stdin  *pipe
	stdout *pipe
	stderr *tail

	begun chan struct{} // closed when the next two are set
	noise []byte        // what the login shell printed before the command
	lost  error         // why the command did not begin; nil if it did

	once  sync.Once
	err   error         // result; valid when done is closed
	done  chan struct{} // closed when it has ended
	stops []func() bool
}

// Start starts a command as root. The session is its standard input; cmd.Stdin is
// not used.
func (c *Conn) Start(ctx context.Context, cmd remote.Cmd) (*Session, error) {
	sudo, err := c.sudo(ctx)
	if err != nil {
		return nil, err
	}
	if c.password != nil {
		return c.startWithPassword(ctx, cmd, *c.password, nil)
	}
	return c.start(ctx, cmd, sudo)
}

// channel is an open session with its streams.
type channel struct {
	*xssh.Session
	on             *transport
	stdin          io.WriteCloser
	stdout, stderr io.Reader
}

// open opens a session and starts a command line.
func (c *Conn) open(ctx context.Context, line string, terminal remote.Size) (ch channel, err error) {
	if ch.on, ch.Session, err = c.session(ctx); err != nil {
		return ch, err
	}
	defer func() {
		if err != nil {
			c.abandon(ch)
		}
	}()
	var in, out, errOut error
	ch.stdin, in = ch.StdinPipe()
	ch.stdout, out = ch.StdoutPipe()
	ch.stderr, errOut = ch.StderrPipe()
	if err := errors.Join(in, out, errOut); err != nil {
		return ch, err
	}
	if terminal != (remote.Size{}) {
		if err := ch.RequestPty("xterm-256color", terminal.Rows, terminal.Columns, nil); err != nil {
			return ch, fmt.Errorf("request a terminal, which PermitTTY in sshd_config or authorized_keys may forbid: %w", err)
		}
	}
	return ch, ch.Session.Start(line)
}

func (c *Conn) abandon(ch channel) {
	ch.Close()
	c.leave(ch.on)
}

// start starts a command, preceded by the words of sudo if there are any. The
// session ends with the command's exit code.
func (c *Conn) start(ctx context.Context, cmd remote.Cmd, sudo []string) (*Session, error) {
	return c.startWatched(ctx, cmd, sudo, nil)
}

// startWatched is start for a sudo that may prompt, unless watch is nil.
func (c *Conn) startWatched(ctx context.Context, cmd remote.Cmd, sudo []string, watch *prompts) (*Session, error) {
	wrap := func(err error) error { return fmt.Errorf("start %s on %s: %w", cmd, c.Address(), err) }
	line, err := remote.Line(sudo, cmd.Argv)
	if err != nil {
		return nil, wrap(err)
	}
	if debug := c.options.Debug; debug != nil && len(cmd.Argv) > 0 {
		debug("running " + cmd.Argv[0] + " at " + c.Address()) // arguments may be secret
	}
	ch, err := await(ctx, c.life, func() (channel, error) { return c.open(ctx, line, cmd.Terminal) }, c.abandon)
	if err != nil {
		return nil, wrap(err)
	}
	s := &Session{
		conn: c, cmd: cmd, on: ch.on, raw: ch.Session, stdin: newPipe(), stdout: newPipe(), stderr: &tail{},
		begun: make(chan struct{}), done: make(chan struct{}),
	}
	s.stops = []func() bool{
		context.AfterFunc(ctx, func() { s.abort(context.Cause(ctx)) }),
		context.AfterFunc(c.life, func() { s.abort(context.Cause(c.life)) }),
	}
	go s.feed(ch.stdin)
	terminal := cmd.Terminal != (remote.Size{})
	if watch != nil && terminal {
		ch.stdout = io.TeeReader(ch.stdout, watch)
	}
	go func() {
		stderr := ch.stderr
		if watch != nil && !terminal {
			stderr = watch.skip(stderr)
		}
		s.stderr.follow(stderr) // to its end, so that an error can quote all of it
		err := ch.Wait()
		c.leave(ch.on)
		<-s.begun
		s.finish(s.explain(err))
	}()
	go func() {
		s.drain(ch.stdout)
		<-s.done
		s.release()
	}()
	return s, nil
}

// feed copies written data to the command. The pipe between them lets a blocked
// write return when the context ends, which the library's cannot.
func (s *Session) feed(to io.WriteCloser) {
	_, err := s.stdin.WriteTo(smallPackets{to})
	if err != nil {
		s.stdin.fail(fmt.Errorf("write to %s on %s: it no longer reads: %w", s.cmd, s.conn.Address(), err))
		return
	}
	_ = to.Close() // end of input; fails if the session has ended
}

// smallPackets splits anything but the writes of an upload: the library keeps two buffers of the size of a
// connection's largest packet.
type smallPackets struct{ io.Writer }

func (w smallPackets) Write(b []byte) (n int, err error) {
	if len(b) >= 32<<10 {
		return w.Writer.Write(b)
	}
	for packet := range slices.Chunk(b, 4000) { // with its headers in 4 KiB
		m, err := w.Writer.Write(packet)
		if n += m; err != nil {
			return n, err
		}
	}
	return n, nil
}

// drain copies the command's output to the reader, without what the login shell
// printed before it.
func (s *Session) drain(from io.Reader) {
	var out io.Reader
	s.noise, out, s.lost = remote.Output(from)
	close(s.begun)
	if s.lost != nil {
		if !errors.Is(s.lost, remote.ErrNotBegun) {
			s.abort(s.lost)
		}
		<-s.done // it has the reason
		s.stdout.finish(s.err)
		return
	}
	_, err := s.stdout.ReadFrom(out)
	if f := s.on.link.failure(); err == nil && f != nil {
		err = s.conn.lost(f)
	}
	s.stdout.finish(err)
}

// release cancels the contexts when nothing depends on them any more.
func (s *Session) release() {
	for _, stop := range s.stops {
		stop()
	}
}

func (c *Conn) lost(err error) error {
	if c.life.Err() != nil {
		return context.Cause(c.life)
	}
	return &LostError{Address: c.Address(), Err: err}
}

// explain converts the library's error for the end of a session.
func (s *Session) explain(err error) error {
	var exit *xssh.ExitError
	ended := errors.As(err, &exit)
	switch {
	case (err == nil || ended) && s.lost != nil:
		e := &ShellError{User: s.conn.target.user, Address: s.conn.Address(), Printed: clean(s.noise), Stderr: clean(s.stderr.bytes())}
		if ended {
			e.Code = exit.ExitStatus()
		}
		return e
	case err == nil:
		return nil
	case ended:
		e := &remote.ExitError{Cmd: s.cmd.String(), Code: exit.ExitStatus(), Signal: exit.Signal(), Stderr: s.cmd.Mask(string(s.stderr.bytes()))}
		if e.Signal != "" {
			e.Code = -1
		}
		return e
	case s.conn.life.Err() != nil || s.on.link.failure() != nil:
		return s.conn.lost(s.on.link.failure())
	}
	return fmt.Errorf("run %s on %s: %w", s.cmd, s.conn.Address(), err)
}

// finish records the result of the session, once.
func (s *Session) finish(err error) {
	s.once.Do(func() {
		s.err = err
		s.stdin.fail(fmt.Errorf("write to %s on %s: it has ended", s.cmd, s.conn.Address()))
		close(s.done)
	})
}

// abort ends the session without waiting for the machine.
func (s *Session) abort(err error) {
	err = fmt.Errorf("run %s on %s: %w", s.cmd, s.conn.Address(), err)
	s.stdin.fail(err)
	s.stdout.fail(err)
	s.finish(err)
	go func() {
		_ = s.raw.Signal(xssh.SIGTERM) // OpenSSH before 7.9 ignores it; closing ends the command
		_ = s.raw.Close()
	}()
}

// Read reads the command's standard output. It returns io.EOF only if the command
// closed it, and a LostError if the connection broke.
func (s *Session) Read(p []byte) (int, error) { return s.stdout.Read(p) }

// Write writes to the command's standard input.
func (s *Session) Write(p []byte) (int, error) { return s.stdin.Write(p) }

// Resize changes the size of the command's terminal.
func (s *Session) Resize(to remote.Size) error { return s.raw.WindowChange(to.Rows, to.Columns) }

// CloseWrite ends the command's standard input.
func (s *Session) CloseWrite() error {
	s.stdin.finish(nil)
	return nil
}

// CloseRead ends pending and further reads with io.EOF. The command continues.
func (s *Session) CloseRead() { s.stdout.fail(io.EOF) }

// Stderr returns the end of what the command has written to its standard error,
// with its secrets masked.
func (s *Session) Stderr() string { return s.cmd.Mask(string(s.stderr.bytes())) }

// Wait waits for the command's end. It returns nil, a *remote.ExitError, or why
// the result is unknown.
func (s *Session) Wait() error {
	<-s.done
	return s.err
}

// Done is closed when the command has ended.
func (s *Session) Done() <-chan struct{} { return s.done }

// Close ends the command if it still runs, and drops unread output.
func (s *Session) Close() error {
	s.release()
	s.abort(ErrClosed)
	return nil
}
