// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	xssh "golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/remote"
)

// SudoPassword is the password for hosts whose sudo wants one. Connections share it,
// so that a wrong one does not lock an account: it is tried on one host of each user
// before the others get it, and never again on a host that has refused it.
//
// The zero value asks for the password with Options.Ask, once, when a host needs it.
type SudoPassword struct {
	given bool // by NewSudoPassword
	// text is nil until it is known, and guarded by turn. Package fmt does not follow the pointer.
	text *string
	turn chan struct{} // see wait

	mu       sync.Mutex
	accepted map[string]bool       // by user
	first    map[string]string     // by user: the address that refused it before any accepted it
	refused  map[string]*SudoError // by Conn.identity
}

// maxPassword is how many bytes of a line all versions of sudo read (SUDO_CONV_REPL_MAX).
const maxPassword = 255

// NewSudoPassword returns a password that is not asked for. It returns an error for a
// text that sudo would not read as one password.
func NewSudoPassword(password string) (*SudoPassword, error) {
	switch {
	case password == "":
		return nil, errors.New("the password is empty")
	case strings.ContainsAny(password, "\r\n\x00"):
		return nil, errors.New("the password has a line break or a NUL byte")
	case len(password) > maxPassword:
		return nil, fmt.Errorf("the password is longer than %d bytes", maxPassword)
	}
	return &SudoPassword{given: true, text: &password}, nil
}

// available reports whether there is a password, or an operator to ask for it.
func (p *SudoPassword) available(o Options) bool { return p != nil && (p.given || o.Ask != nil) }

// wait waits until no other connection asks for the password or tries it first.
func (p *SudoPassword) wait(ctx context.Context) (done func(), err error) {
	p.mu.Lock()
	if p.turn == nil {
		p.turn = make(chan struct{}, 1)
		p.accepted, p.first, p.refused = map[string]bool{}, map[string]string{}, map[string]*SudoError{}
	}
	p.mu.Unlock()
	select {
	case p.turn <- struct{}{}:
		return sync.OnceFunc(func() { <-p.turn }), nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// get returns the password, or "" if the operator has entered none or cannot be asked.
func (p *SudoPassword) get(ctx context.Context, c *Conn) (string, error) {
	done, err := p.wait(ctx)
	if err != nil {
		return "", err
	}
	defer done()
	if p.text != nil {
		return *p.text, nil
	}
	if c.options.Ask == nil {
		return "", nil
	}
	answer, err := c.options.Ask(ctx, fmt.Sprintf("Password of %s for sudo (once for all hosts): ", c.target.user))
	defer clear(answer)
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	p.text = new(string) // after an error too, or each host would ask again
	if err == nil && len(answer) > 0 {
		var valid *SudoPassword
		if valid, err = NewSudoPassword(string(answer)); err == nil {
			p.text = valid.text
		}
	}
	if err != nil {
		c.options.Logf("read the password for sudo: %v", err)
	}
	return *p.text, nil
}

// judge returns why a host must not get the password, and whether another host has
// accepted it for the same user.
func (p *SudoPassword) judge(c *Conn) (accepted bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if e := p.refused[c.identity()]; e != nil {
		return false, e
	}
	if first := p.first[c.target.user]; first != "" {
		return false, c.sudoError(PasswordNotTried, first+" has refused it")
	}
	return p.accepted[c.target.user], nil
}

// note records the result of a command that got the password.
func (p *SudoPassword) note(c *Conn, e *SudoError) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if e == nil || e.Refusal == NotInSudoers || e.Refusal == NotAllowed { // sudo checks the password first
		p.accepted[c.target.user] = true
		return
	}
	p.refused[c.identity()] = e
	if !p.accepted[c.target.user] {
		p.first[c.target.user] = c.Address()
	}
}

// identity is the same for all connections to one account.
func (c *Conn) identity() string {
	return c.target.user + "@" + c.Address() + " " + c.through() + c.target.proxy
}

// tryPassword checks that sudo accepts the password. The caller holds rootMu.
func (c *Conn) tryPassword(ctx context.Context, wanted *SudoError) error {
	p := c.options.Sudo
	password, err := p.get(ctx, c)
	if err != nil {
		return err
	}
	if password == "" {
		return wanted
	}
	done, err := p.wait(ctx)
	if err != nil {
		return err
	}
	if accepted, _ := p.judge(c); accepted {
		done()
	}
	// It outlasts ctx: without its result the next host would get a wrong password too.
	_, err = await(ctx, c.life, func() (remote.Result, error) {
		defer done()
		limit := 4 * c.options.Timeout
		limited, cancel := context.WithTimeoutCause(c.life, limit, c.sudoError(SudoSilent, "waited for "+limit.String()))
		defer cancel()
		cmd := remote.Cmd{Argv: []string{"true"}}
		s, err := c.startWithPassword(limited, cmd, password, english)
		if err != nil {
			return remote.Result{}, err
		}
		return s.collect(cmd, strings.NewReader(""))
	}, func(remote.Result) {})
	if err == nil {
		c.password = &password
	}
	return err
}

// startWithPassword starts a command as root, and returns when it has begun. The
// password is sent only in answer to sudo's prompt, and only once, so that it is
// never the command's input.
func (c *Conn) startWithPassword(ctx context.Context, cmd remote.Cmd, password string, before []string) (*Session, error) {
	if _, err := c.options.Sudo.judge(c); err != nil {
		return nil, err
	}
	// sudo prints %% as %, so a shell that prints the command line does not print the
	// prompt. sudo-rs puts text around it. With -k no timestamp is read or written.
	id := rand.Text()
	watch := &prompts{prompt: "muster%" + id, seen: make(chan string, 2)}
	words := slices.Concat(before, []string{"sudo", "-S", "-k", "-p", "muster%%" + id, "--", "/usr/bin/env", rootPath})
	if cmd.Terminal == (remote.Size{}) {
		words = append(words, remote.BeginsOnStderr()...)
	}
	s, err := c.startWatched(ctx, cmd, words, watch)
	if err != nil {
		return nil, err
	}
	sent, refusal, err := s.answer(watch, password)
	if sent && err == nil {
		c.options.Sudo.note(c, refusal)
	}
	if refusal != nil {
		err = refusal
	}
	if err != nil {
		_ = s.Close()
		return nil, err
	}
	return s, nil
}

// answer answers the prompt of sudo, if there is one, and waits until the command has
// begun or sudo has refused.
func (s *Session) answer(watch *prompts, password string) (sent bool, refusal *SudoError, err error) {
	refuse := func(output string, otherwise Refusal) *SudoError {
		why := refusalOf(output)
		if why == "" || why == OtherRefusal {
			why = otherwise
		}
		if s.cmd.Terminal != (remote.Size{}) { // sudo-rs turns the echo off after its prompt
			output = strings.ReplaceAll(output, password, "")
		}
		return s.conn.sudoError(why, lastLine(strings.ReplaceAll(output, watch.prompt, "\n"), "no output"))
	}
	for {
		select {
		case output := <-watch.seen:
			if sent {
				_ = s.raw.Signal(xssh.SIGKILL) // PAM would count the end of the input as another failure
				return true, refuse(output[:strings.LastIndexByte(output, '\n')+1], WrongPassword), nil
			}
			sent = true
			_, _ = io.WriteString(s, password+"\n") // fails if the session has ended
			continue
		case <-s.begun:
			if s.lost == nil {
				return sent, nil, nil
			}
		case <-s.done:
			select {
			case <-s.begun: // the command may have ended already
				if s.lost == nil {
					return sent, nil, nil
				}
			default:
			}
		}
		var shell *ShellError
		if err := s.Wait(); !errors.As(err, &shell) {
			return sent, nil, err
		}
		return sent, refuse(shell.Printed+shell.Stderr, OtherRefusal), nil
	}
}

// prompts finds the prompts of sudo in the output that precedes a command.
type prompts struct {
	prompt string
	seen   chan string // gets the output before each of the first two prompts

	text  []byte
	count int
	begun bool
}

func (p *prompts) Write(b []byte) (int, error) {
	if p.begun {
		return len(b), nil
	}
	p.text = append(p.text, b...)
	p.text, _, p.begun = bytes.Cut(p.text, []byte(remote.Begins))
	for ; p.count < min(bytes.Count(p.text, []byte(p.prompt)), cap(p.seen)); p.count++ {
		p.seen <- clean(p.text[:bytes.LastIndex(p.text, []byte(p.prompt))])
	}
	return len(b), nil
}

// skip returns the standard error of a command without what sudo wrote before it, or
// all of it if the command did not begin.
func (p *prompts) skip(stderr io.Reader) io.Reader {
	noise, rest, err := remote.Output(io.TeeReader(stderr, p))
	if err != nil {
		return io.MultiReader(bytes.NewReader(noise), stderr)
	}
	return rest
}
