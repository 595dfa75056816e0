// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"cmp"
	"context"
	"net"
	"time"
)

// Options are the operator's part of a connection. The zero value works if no
// file of a home directory is needed.
type Options struct {
	// Home replaces "~/", and has .ssh/known_hosts and the default key files.
	Home string
	// AgentSocket is the socket of the SSH agent, as in SSH_AUTH_SOCK; empty if
	// there is none.
	AgentSocket string
	// ConfigFile is the OpenSSH client configuration for what the inventory
	// leaves out; empty for Home/.ssh/config and then the one in /etc/ssh. It may
	// be missing. The program ssh reads it; without that program it is not
	// applied.
	ConfigFile string
	// Cache saves later dials time. It may be nil.
	Cache *Cache
	// Ask asks the operator for the passphrase of a key file or the password of
	// Sudo, once for all connections; nil if there is no terminal.
	Ask func(ctx context.Context, question string) ([]byte, error)
	// Sudo is the password for hosts whose sudo wants one. With nil, such hosts
	// return a SudoError. Use the same for all connections.
	Sudo *SudoPassword
	// Timeout limits connecting and logging in to each machine of a chain; 15 s
	// if zero. A longer ConnectTimeout in OpenSSH's configuration replaces it for that
	// machine. Waiting for the SSH agent does not count, and may take eight times as long.
	Timeout time.Duration
	// KeepAlive is the interval of keepalives on an idle connection; 20 s if
	// zero. A dead link is detected after at most three times as long: a host that
	// writes to a slow disk, or whose processors are taken by others, may not answer
	// for half a minute.
	KeepAlive time.Duration
	// Logf logs events that the operator should know of, such as a host key
	// written on first contact. It may be nil.
	Logf func(format string, args ...any)
	// Debug is called with a line for each connection, program and call, without secrets. It may be nil.
	Debug func(line string)
	// Dial opens the connection to a machine that has no bastion or ProxyCommand; nil connects over TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	member bool // the host is the member of a pool
}

func (o Options) withDefaults() Options {
	o.Timeout = cmp.Or(o.Timeout, 15*time.Second)
	o.KeepAlive = cmp.Or(o.KeepAlive, 20*time.Second)
	if o.Logf == nil {
		o.Logf = func(string, ...any) {}
	}
	return o
}
