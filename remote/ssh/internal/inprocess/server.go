// SPDX-License-Identifier: Apache-2.0

// Package inprocess runs commands on this computer for an SSH client in the same process, so that the local machine needs no
// second implementation of sessions, sudo and uploads. It listens on no address.
package inprocess

import (
	"crypto/ed25519"
	"net"
	"os"
	"syscall"

	"golang.org/x/crypto/ssh"
)

// Server has the rights of this process.
type Server struct {
	HostKey string // as in known_hosts
	config  ssh.ServerConfig
}

// New returns a server with a new key.
func New() (*Server, error) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	signer, err := ssh.NewSignerFromKey(key)
	if err != nil {
		return nil, err
	}
	s := &Server{HostKey: string(ssh.MarshalAuthorizedKey(signer.PublicKey())), config: ssh.ServerConfig{NoClientAuth: true}}
	s.config.AddHostKey(signer)
	return s, nil
}

// Connect returns the client's end of a connection. It is a socket, because both ends of SSH begin by writing.
func (s *Server) Connect() (net.Conn, error) {
	syscall.ForkLock.RLock() // no child inherits the descriptors
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(pair[0])
		syscall.CloseOnExec(pair[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, err
	}
	client, server := os.NewFile(uintptr(pair[0]), "client"), os.NewFile(uintptr(pair[1]), "server")
	defer client.Close()
	defer server.Close()
	conn, err := net.FileConn(server)
	if err != nil {
		return nil, err
	}
	go s.serve(conn)
	return net.FileConn(client)
}

func (s *Server) serve(conn net.Conn) {
	defer conn.Close()
	_, channels, requests, err := ssh.NewServerConn(conn, &s.config)
	if err != nil {
		return // the client has an error too
	}
	go ssh.DiscardRequests(requests)
	for c := range channels {
		if c.ChannelType() != "session" {
			_ = c.Reject(ssh.Prohibited, "only sessions are served")
		} else if channel, requests, err := c.Accept(); err == nil {
			go (&session{Channel: channel}).serve(requests)
		}
	}
}
