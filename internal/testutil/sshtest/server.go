// SPDX-License-Identifier: Apache-2.0

package sshtest

import (
	"bytes"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
)

// Config describes a server. The zero value accepts no login.
type Config struct {
	HostKeys   []ssh.Signer    // one new ed25519 key if empty
	Authorized []ssh.PublicKey // keys that may log in, as any user
	MaxTries   int             // logins per connection before it is closed; 0 for the library's 6
	Password   bool            // offer passwords instead of keys, and refuse all
	Exec       Exec            // runs commands; nil refuses all
	Foreign    Exec            // runs the commands of other clients than muster; nil refuses all
	Dir        string          // working directory of commands
	NoForward  bool            // refuse to forward, as AllowTcpForwarding no
	Version    string          // version string; the library's if empty
	Ciphers    []string        // supported ciphers; the library's if empty
	// Dial connects to the address that a client requests; nil connects over TCP.
	Dial func(address string) (net.Conn, error)
}

// Server is a running server.
type Server struct {
	Addr     string // host:port
	HostKeys []ssh.Signer

	config   Config
	listener net.Listener
	work     sync.WaitGroup

	mu       sync.Mutex
	commands []string
	conns    map[*faultyConn]bool
	faults   Faults
	thaw     chan struct{} // closed when the server is no longer frozen
	closed   bool
}

// Start starts a server that ends with the test.
func Start(t testing.TB, c Config) *Server {
	t.Helper()
	if len(c.HostKeys) == 0 {
		c.HostKeys = []ssh.Signer{NewSigner(t)}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(c)
	s.Addr, s.listener = l.Addr().String(), l
	s.work.Add(1)
	go s.accept()
	t.Cleanup(s.Close)
	return s
}

// New returns a server without a port, which gets its connections by Accept. The caller
// sets the host keys, and closes the server.
func New(c Config) *Server {
	s := &Server{HostKeys: c.HostKeys, config: c, conns: map[*faultyConn]bool{}, thaw: make(chan struct{})}
	close(s.thaw)
	return s
}

// Port returns the port of the server.
func (s *Server) Port() int {
	_, port, err := net.SplitHostPort(s.Addr)
	n, errNumber := strconv.Atoi(port)
	if err != nil || errNumber != nil {
		panic("sshtest: a listener without a port: " + s.Addr) // net.Listen gives one
	}
	return n
}

// Commands returns the command lines that were requested, in order.
func (s *Server) Commands() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.commands)
}

// Close ends the server and all its connections, and waits for them.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	if s.listener != nil {
		s.listener.Close()
	}
	s.Cut()
	s.work.Wait()
}

func (s *Server) accept() {
	defer s.work.Done()
	for {
		c, err := s.listener.Accept()
		if err != nil {
			return
		}
		s.Accept(c)
	}
}

// Accept serves a connection in the background, and closes it.
func (s *Server) Accept(c net.Conn) {
	f := s.wrap(c)
	s.work.Go(func() {
		defer f.Close()
		s.serve(f)
	})
}

func (s *Server) serverConfig() *ssh.ServerConfig {
	c := &ssh.ServerConfig{MaxAuthTries: s.config.MaxTries, ServerVersion: s.config.Version, Config: ssh.Config{Ciphers: s.config.Ciphers}}
	for _, k := range s.config.HostKeys {
		c.AddHostKey(k)
	}
	refused := errors.New("refused")
	if s.config.Password {
		c.PasswordCallback = func(ssh.ConnMetadata, []byte) (*ssh.Permissions, error) { return nil, refused }
		return c
	}
	c.PublicKeyCallback = func(_ ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
		for _, k := range s.config.Authorized {
			if bytes.Equal(k.Marshal(), key.Marshal()) {
				return nil, nil
			}
		}
		return nil, refused
	}
	return c
}

func (s *Server) serve(c net.Conn) {
	conn, channels, requests, err := ssh.NewServerConn(c, s.serverConfig())
	if err != nil {
		return
	}
	defer conn.Close()
	s.work.Add(1)
	go func() {
		defer s.work.Done()
		ssh.DiscardRequests(requests) // answers keepalives with a refusal, as OpenSSH does
	}()
	for ch := range channels {
		s.work.Add(1)
		go func() {
			defer s.work.Done()
			switch ch.ChannelType() {
			case "session":
				s.session(conn.User(), ch)
			case "direct-tcpip":
				s.forward(ch)
			default:
				_ = ch.Reject(ssh.UnknownChannelType, "not here")
			}
		}()
	}
}

// forwardTimeout keeps an address without a machine from delaying the end of a test.
const forwardTimeout = 10 * time.Second

// forward connects the client to the address that it requests, as a bastion does.
func (s *Server) forward(ch ssh.NewChannel) {
	var to struct {
		Host     string
		Port     uint32
		FromHost string
		FromPort uint32
	}
	if err := ssh.Unmarshal(ch.ExtraData(), &to); err != nil || s.config.NoForward {
		_ = ch.Reject(ssh.Prohibited, "forwarding is off")
		return
	}
	dial := s.config.Dial
	if dial == nil {
		dial = func(address string) (net.Conn, error) { return net.DialTimeout("tcp", address, forwardTimeout) }
	}
	out, err := dial(net.JoinHostPort(to.Host, strconv.Itoa(int(to.Port))))
	if err != nil {
		_ = ch.Reject(ssh.ConnectionFailed, err.Error())
		return
	}
	in, requests, err := ch.Accept()
	if err != nil {
		out.Close()
		return
	}
	go ssh.DiscardRequests(requests)
	go func() {
		_, _ = io.Copy(out, in)
		out.Close()
	}()
	_, _ = io.Copy(in, out)
	in.Close()
}
