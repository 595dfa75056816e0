// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// link is the byte stream below a connection. It records its first error, because
// the library ends sessions of a broken connection with a plain EOF, and when it
// last received data, and how the machine greeted.
type link struct {
	net.Conn
	heard atomic.Int64 // UnixNano
	once  sync.Once
	err   atomic.Pointer[error]

	mu    sync.Mutex
	first []byte // the first bytes that the machine sent
}

func newLink(c net.Conn) *link {
	l := &link{Conn: c}
	l.heard.Store(time.Now().UnixNano())
	return l
}

// greetingSize is enough for the refusals that OpenSSH sends instead of its
// version.
const greetingSize = 100

func (l *link) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if n > 0 {
		l.heard.Store(time.Now().UnixNano())
		l.greet(p[:n])
	}
	if err != nil {
		l.once.Do(func() { l.err.Store(&err) })
	}
	return n, err
}

func (l *link) greet(data []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if room := greetingSize - len(l.first); room > 0 {
		l.first = append(l.first, data[:min(room, len(data))]...)
	}
}

// greeting returns the first line that the machine sent.
func (l *link) greeting() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	line, _, _ := bytes.Cut(l.first, []byte("\n"))
	return strings.TrimSpace(string(line))
}

// throttled reports whether the machine is an SSH server that accepts no logins
// at present: OpenSSH sends a message if too many are in progress, or too many
// have failed.
func (l *link) throttled() bool {
	greeting := l.greeting()
	return strings.HasPrefix(greeting, "Exceeded MaxStartups") || strings.HasPrefix(greeting, "Not allowed at this time")
}

// explain adds what a machine sent that is no SSH server, or what a ProxyCommand
// printed.
func (l *link) explain(err error) error {
	if p, ok := l.Conn.(*proxied); ok && l.greeting() == "" {
		return fmt.Errorf("%w: the ProxyCommand ended: %s", err, p.output())
	}
	if greeting := l.greeting(); greeting != "" && !strings.HasPrefix(greeting, "SSH-") {
		return fmt.Errorf("%w: it sent %q", err, greeting)
	}
	return err
}

func (l *link) failure() error {
	if err := l.err.Load(); err != nil {
		return *err
	}
	return nil
}

func (l *link) silence() time.Duration { return time.Since(time.Unix(0, l.heard.Load())) }
