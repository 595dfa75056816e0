// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/remote"
)

// rootPath is the search path of root's commands. That of sudoers (secure_path)
// or of a user may lack the directories of system programs.
const rootPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// english precedes sudo where its messages are read.
var english = []string{"/usr/bin/env", "LC_ALL=C", "LANGUAGE=C"}

// sudo returns the words that run a command as root without a password, none if
// the user is root. All commands call it; afterwards Conn.password does not change.
func (c *Conn) sudo(ctx context.Context) ([]string, error) {
	if c.target.user == "root" {
		return nil, nil
	}
	if err := c.askSudo(ctx); err != nil {
		return nil, err
	}
	return []string{"sudo", "-n", "--", "/usr/bin/env", rootPath}, nil
}

// AskSudoPassword asks the operator for the password now if sudo wants one, so that
// the question does not use up the deadline of the first command. That command
// returns all errors.
func (c *Conn) AskSudoPassword(ctx context.Context) {
	if c.target.user == "root" || c.options.Sudo == nil || c.options.Ask == nil {
		return
	}
	c.rootMu.Lock()
	defer c.rootMu.Unlock()
	limited, cancel := context.WithTimeout(ctx, c.options.Timeout)
	defer cancel()
	if c.probeSudo(limited) != nil && c.wanted != nil {
		_, _ = c.options.Sudo.get(ctx, c)
	}
}

// askSudo checks once whether sudo works, and whether it needs the password. After
// that, errors of a command are its own.
func (c *Conn) askSudo(ctx context.Context) error {
	c.rootMu.Lock()
	defer c.rootMu.Unlock()
	err := c.probeSudo(ctx)
	if err != nil && c.wanted != nil && c.options.Sudo != nil {
		err = c.tryPassword(ctx, c.wanted)
		c.isRoot = err == nil
	}
	return err
}

// probeSudo checks whether sudo works without a password. The caller holds rootMu.
func (c *Conn) probeSudo(ctx context.Context) error {
	if c.isRoot {
		return nil
	}
	if c.wanted != nil && c.options.Sudo != nil {
		return c.wanted
	}
	flags := []string{"sudo", "-n"}
	if c.options.Sudo.available(c.options) {
		flags = append(flags, "-k") // a timestamp of another login would expire during the run
	}
	cmd := remote.Cmd{Argv: []string{"true"}}
	s, err := c.start(ctx, cmd, slices.Concat(english, flags, []string{"--", "/usr/bin/env", rootPath}))
	if err != nil {
		return err
	}
	_, err = s.collect(cmd, strings.NewReader(""))
	var shell *ShellError
	var exit *remote.ExitError
	if errors.As(err, &exit) { // an error of sudo, because `true` has none
		shell = &ShellError{Code: exit.Code, Stderr: exit.Stderr}
	}
	if shell != nil || errors.As(err, &shell) {
		refusal := refusalOf(shell.Stderr + "\n" + shell.Printed)
		if shell.Code == 127 {
			refusal = NoSudo
		}
		if refusal != "" || exit != nil {
			e := c.sudoError(cmp.Or(refusal, OtherRefusal), lastLine(shell.Stderr, shell.Printed, "no output"))
			if refusal == WantsPassword {
				c.wanted = e
			}
			return e
		}
	}
	c.isRoot = err == nil
	return err
}

func (c *Conn) sudoError(refusal Refusal, output string) *SudoError {
	return &SudoError{User: c.target.user, Address: c.Address(), Refusal: refusal, Output: output, member: c.options.member}
}

// Refusal is why sudo did not run a command as root.
type Refusal string

// Refusals of a SudoError.
const (
	NoSudo        Refusal = "sudo is not installed"
	WantsPassword Refusal = "sudo wants a password"
	WantsTerminal Refusal = "sudo wants a terminal (requiretty)"
	NotInSudoers  Refusal = "the user is not in sudoers"
	NotAllowed    Refusal = "sudoers allows the user other commands only"
	AccountClosed Refusal = "the user's account or password has expired or is locked"
	BrokenSudoers Refusal = "sudoers has an error"
	BrokenSudo    Refusal = "sudo cannot become root here"
	OtherRefusal  Refusal = "sudo refused"

	WrongPassword    Refusal = "sudo has refused the password"
	PasswordNotTried Refusal = "the password for sudo was not tried, so that the account is not locked"
	SudoSilent       Refusal = "sudo has not answered"
)

// refusals are messages of sudo and sudo-rs, the most specific first: an error in
// sudoers causes further messages.
var refusals = []struct {
	text    string
	refusal Refusal
}{
	{"must have a tty", WantsTerminal},
	{"not in the sudoers file", NotInSudoers},
	{"may not run sudo", NotInSudoers},
	{"I'm afraid I can't do that", NotInSudoers}, // sudo-rs
	{"is not allowed to execute", NotAllowed},
	{"is not allowed to run sudo", NotInSudoers},
	{"account validation failure", AccountClosed},
	{"ccount or password is expired", AccountClosed},
	{"assword expired", AccountClosed},
	{"no valid sudoers sources", BrokenSudoers},
	{"sudoers is owned by", BrokenSudoers},
	{"sudoers is world writable", BrokenSudoers},
	{"no new privileges", BrokenSudo},
	{"must be owned by uid 0", BrokenSudo},
	{"effective uid is not 0", BrokenSudo},
	{"incorrect password attempt", WrongPassword},
	{"incorrect authentication attempt", WrongPassword}, // sudo-rs
	{"password is required", WantsPassword},
	{"authentication is required", WantsPassword}, // sudo-rs
	{"syntax error", BrokenSudoers},
	{"parse error", BrokenSudoers},
	{"sudo:", OtherRefusal},
}

// refusalOf returns "" for a text that is not sudo's.
func refusalOf(output string) Refusal {
	for _, r := range refusals {
		if strings.Contains(output, r.text) {
			return r.refusal
		}
	}
	return ""
}

// SudoError reports a user who is not root and cannot use sudo.
type SudoError struct {
	User, Address string
	Refusal       Refusal
	Output        string // the last line that sudo printed

	member bool // the host is the member of a pool
}

func (e *SudoError) Error() string {
	return fmt.Sprintf("become root on %s as %s: %s (%s); %s, or write user: root", e.Address, e.User, e.Refusal, e.Output, e.remedy())
}

func (e *SudoError) remedy() string {
	rule := fmt.Sprintf("`echo '%s ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/muster`", strings.ReplaceAll(e.User, `\`, `\\`))
	switch e.Refusal {
	case NoSudo:
		return "as root there install the package sudo and run " + rule
	case WantsPassword:
		if e.member {
			return "members of pools never get the password: as root there run " + rule
		}
		return "enter it in a terminal, or pass it with --sudo-password-file or $MUSTER_SUDO_PASSWORD, or as root there run " + rule
	case WrongPassword, PasswordNotTried:
		return fmt.Sprintf("run the command again with the right one, which must be the same on all hosts "+
			"(as root there, `faillock --user %s` shows whether the account is locked)", e.User)
	case SudoSilent:
		return "run `sudo -k true` there: if it asks for more than a password, as root there run " + rule
	case NotInSudoers, NotAllowed:
		return "as root there add the user to the group sudo or wheel, or run " + rule + " (a later rule in /etc/sudoers.d wins over it)"
	case WantsTerminal:
		return fmt.Sprintf("as root there run `echo 'Defaults:%s !requiretty' >> /etc/sudoers.d/muster`", e.User)
	case AccountClosed:
		return fmt.Sprintf("as root there look at `chage -l %s` and `passwd -S %s`", e.User, e.User)
	case BrokenSudoers:
		return "as root there run `visudo -c` and correct what it names"
	case BrokenSudo:
		return "as root there see that `ls -l $(command -v sudo)` shows -rwsr-xr-x root, on a file system without nosuid, and that sshd's unit does not set NoNewPrivileges"
	}
	return "as root there run " + rule + " (a later rule in /etc/sudoers.d wins over it)"
}
