// SPDX-License-Identifier: Apache-2.0

package inprocess

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"syscall"

	"github.com/creack/pty"
	"golang.org/x/crypto/ssh"
)

// session runs one command. The requests are those of RFC 4254, section 6.
type session struct {
	ssh.Channel
	size     *pty.Winsize // nil without a terminal
	terminal *os.File
	process  *os.Process
}

// serve returns when the channel is closed. As with sshd, a command then finds its input ended, or gets SIGHUP on a terminal.
func (s *session) serve(requests <-chan *ssh.Request) {
	for r := range requests {
		wait, err := s.handle(r)
		_ = r.Reply(err == nil, nil) // fails only if the client has gone
		if wait != nil {
			go wait()
		}
	}
	if s.terminal != nil {
		_ = s.process.Signal(syscall.SIGHUP) // it may have ended
	}
}

// handle returns a function that waits for the command, if the request has started one.
func (s *session) handle(r *ssh.Request) (wait func(), err error) {
	var first struct {
		Text string
		Rest []byte `ssh:"rest"`
	}
	if r.Type == "window-change" {
		return nil, s.resize(r.Payload)
	}
	if err := ssh.Unmarshal(r.Payload, &first); err != nil {
		return nil, err
	}
	switch r.Type {
	case "pty-req":
		return nil, s.resize(first.Rest)
	case "exec":
		return s.start(first.Text)
	}
	return nil, errors.ErrUnsupported
}

func (s *session) resize(payload []byte) error {
	var size struct {
		Columns, Rows uint32
		Rest          []byte `ssh:"rest"`
	}
	err := ssh.Unmarshal(payload, &size)
	s.size = &pty.Winsize{Cols: uint16(size.Columns), Rows: uint16(size.Rows)}
	if err != nil || s.terminal == nil {
		return err
	}
	return pty.Setsize(s.terminal, s.size)
}

func (s *session) start(line string) (wait func(), err error) {
	cmd := exec.Command("/bin/sh", "-c", line)
	cmd.Dir = "/"
	cmd.Env = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + os.Getenv("HOME")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C is for the client, which lets a step finish
	var input io.WriteCloser
	if s.size != nil {
		cmd.Env = append(cmd.Env, "TERM=xterm-256color")
		s.terminal, err = pty.StartWithSize(cmd, s.size)
		input = s.terminal
	} else if input, err = cmd.StdinPipe(); err == nil {
		cmd.Stdout, cmd.Stderr = s, s.Stderr()
		err = cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	s.process = cmd.Process
	return func() { s.relay(cmd, input) }, nil
}

// relay ignores the errors of the streams, which only mean that the command or the client has ended.
func (s *session) relay(cmd *exec.Cmd, input io.WriteCloser) {
	defer s.Close()
	go func() {
		_, _ = io.Copy(input, s)
		if s.terminal == nil {
			input.Close()
		}
	}()
	if s.terminal != nil {
		defer s.terminal.Close()
		_, _ = io.Copy(s, s.terminal)
	}
	_ = cmd.Wait()
	_, _ = s.SendRequest("exit-status", false, ssh.Marshal(struct{ Code uint32 }{uint32(cmd.ProcessState.ExitCode() & 0xff)}))
}
