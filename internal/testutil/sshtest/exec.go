// SPDX-License-Identifier: Apache-2.0

package sshtest

import (
	"errors"
	"fmt"
	"io"
	"os/exec"
	"sync"
	"syscall"

	"golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/remote"
)

// Call is a command that a client requested, without the words that make it run
// in any login shell.
type Call struct {
	User   string
	Line   string
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer
	Done   <-chan struct{} // closed when the client ends it
	dir    string
	raw    string // the whole command line
	out    *output
}

// output writes the text before a command's output, once.
type output struct {
	io.Writer
	begin sync.Once
}

func (o *output) Write(b []byte) (int, error) {
	o.begin.Do(func() { _, _ = io.WriteString(o.Writer, remote.Begins) })
	return o.Writer.Write(b)
}

// Exec runs a command and returns its exit code.
type Exec func(Call) int

// Table answers the given command lines with their values on standard output, and
// all others with exit code 127.
func Table(answers map[string]string) Exec {
	return func(c Call) int {
		out, ok := answers[c.Line]
		if !ok {
			fmt.Fprintf(c.Stderr, "sshtest: no answer for %q\n", c.Line)
			return 127
		}
		_, _ = io.WriteString(c.Stdout, out)
		return 0
	}
}

// Shell runs command lines with this machine's /bin/sh in the given environment.
// It ends them by SIGTERM when the client disconnects.
func Shell(env ...string) Exec {
	return func(c Call) int {
		c.out.begin.Do(func() {}) // the shell writes it
		cmd := exec.Command("/bin/sh", "-c", c.raw)
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = c.dir, env, c.out, c.Stderr
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that its children can be killed too
		in, err := cmd.StdinPipe()
		if err != nil {
			return 126
		}
		if err := cmd.Start(); err != nil {
			fmt.Fprintln(c.Stderr, err)
			return 126
		}
		go func() { // not as cmd.Stdin: Wait would wait for the client's end of input
			_, _ = io.Copy(in, c.Stdin)
			in.Close()
		}()
		ended := make(chan struct{})
		go func() {
			select {
			case <-c.Done:
				_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)
			case <-ended:
			}
		}()
		err = cmd.Wait()
		close(ended)
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			return exit.ExitCode()
		}
		return 0
	}
}

func (s *Server) session(user string, nc ssh.NewChannel) {
	ch, requests, err := nc.Accept()
	if err != nil {
		return
	}
	defer ch.Close()
	done := make(chan struct{})
	end := sync.OnceFunc(func() { close(done) })
	defer end()
	for r := range requests {
		var text struct{ Value string }
		switch r.Type {
		case "exec":
			ok := ssh.Unmarshal(r.Payload, &text) == nil && s.config.Exec != nil
			_ = r.Reply(ok, nil)
			line, err := remote.Unline(text.Value)
			run, out := s.config.Exec, &output{Writer: ch}
			if err != nil {
				run, line = s.config.Foreign, text.Value
				out.begin.Do(func() {})
			}
			if !ok || run == nil {
				return
			}
			s.exec(run, Call{
				User: user, Line: line, Stdin: ch, Stdout: out, Stderr: ch.Stderr(), Done: done, dir: s.config.Dir, raw: text.Value, out: out,
			}, ch)
		case "signal":
			end()
		default:
			_ = r.Reply(false, nil)
		}
	}
}

func (s *Server) exec(run Exec, c Call, ch ssh.Channel) {
	s.mu.Lock()
	s.commands = append(s.commands, c.Line)
	s.mu.Unlock()
	s.work.Add(1)
	go func() {
		defer s.work.Done()
		code := run(c)
		_, _ = c.out.Write(nil) // even if the command wrote nothing
		if code < 0 {           // killed
			_, _ = ch.SendRequest("exit-signal", false, ssh.Marshal(struct {
				Signal   string
				Core     bool
				Message  string
				Language string
			}{Signal: "KILL"}))
		} else {
			_, _ = ch.SendRequest("exit-status", false, ssh.Marshal(struct{ Code uint32 }{uint32(code)}))
		}
		ch.Close()
	}()
}
