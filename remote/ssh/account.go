// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	xssh "golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/remote"
)

// Account is how another machine can log in to a host as the operator does.
type Account struct {
	User string
	// Port is that of sshd on the host. The operator may use another one, of a forwarder.
	Port    int
	HostKey string // "ssh-ed25519 AAAA…"
}

// Account returns how another machine can log in.
func (c *Conn) Account(ctx context.Context) (Account, error) {
	a := Account{User: c.target.user, Port: c.target.port, HostKey: c.HostKey()}
	cmd := remote.Cmd{Name: "the query for sshd's port", Argv: []string{"sh", "-c", `echo "${SSH_CONNECTION-}"`}}
	s, err := c.start(ctx, cmd, nil) // sudo would remove the variable
	if err != nil {
		return a, err
	}
	out, err := s.collect(cmd, strings.NewReader(""))
	if err != nil {
		return a, err
	}
	// The client's address and port, and then the server's (ssh(1), ENVIRONMENT).
	if fields := strings.Fields(string(out.Stdout)); len(fields) == 4 {
		if a.Port, err = strconv.Atoi(fields[3]); err != nil {
			return a, fmt.Errorf("find the port of sshd on %s: %w", c.Address(), err)
		}
	}
	return a, nil
}

// AllowCommand lets the owner of a public key, given as a line of authorized_keys, run one
// command on the host as root, and do nothing else there. That owner has no password for
// sudo: where sudo wants one, the command is run once without input, to check that sudoers
// exempts it.
func (c *Conn) AllowCommand(ctx context.Context, key string, argv ...string) error {
	sudo, err := c.sudo(ctx)
	if err != nil {
		return err
	}
	if c.password != nil {
		if err := c.exempt(ctx, argv); err != nil {
			return err
		}
	}
	command := strings.Join(append(slices.Clone(sudo), argv...), " ")
	return c.authorize(ctx, fmt.Sprintf("restrict,command=%q ", command), key)
}

// exempt checks that sudo runs a command without a password.
func (c *Conn) exempt(ctx context.Context, argv []string) error {
	argv = append([]string{"/usr/bin/env", rootPath}, argv...)
	cmd := remote.Cmd{Argv: slices.Concat(english, []string{"sudo", "-n", "-k", "--"}, argv)}
	s, err := c.start(ctx, cmd, nil)
	if err != nil {
		return err
	}
	res, err := s.collect(cmd, strings.NewReader(""))
	if err == nil || refusalOf(string(res.Stderr)) != WantsPassword {
		return err
	}
	escaped := strings.NewReplacer(`\`, `\\`, ",", `\,`, ":", `\:`, "=", `\=`).Replace(strings.Join(argv, " "))
	return fmt.Errorf("let another machine run a command on %s: it has no password for sudo; "+
		"as root there run `visudo -f /etc/sudoers.d/muster` and add the line `%s ALL=(root) NOPASSWD: %s`", c.Address(), c.target.user, escaped)
}

// HostKey returns the key that the host has shown, as in "ssh-ed25519 AAAA…".
func (c *Conn) HostKey() string {
	return strings.TrimSpace(string(xssh.MarshalAuthorizedKey(c.main.hostKey)))
}
