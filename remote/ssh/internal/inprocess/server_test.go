// SPDX-License-Identifier: Apache-2.0

package inprocess

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
)

func open(t *testing.T) *ssh.Session {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	server, err := New()
	must(err)
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(server.HostKey))
	must(err)
	socket, err := server.Connect()
	must(err)
	t.Cleanup(func() { socket.Close() })
	conn, channels, requests, err := ssh.NewClientConn(socket, "", &ssh.ClientConfig{HostKeyCallback: ssh.FixedHostKey(key)})
	must(err)
	s, err := ssh.NewClient(conn, channels, requests).NewSession()
	must(err)
	return s
}

func TestStreamsAndExitCode(t *testing.T) {
	var stderr strings.Builder
	s := open(t)
	s.Stdin, s.Stderr = strings.NewReader("input"), &stderr
	out, err := s.Output("cat; printf fault >&2; exit 3")
	if exit, is := errors.AsType[*ssh.ExitError](err); !is || exit.ExitStatus() != 3 || string(out) != "input" || stderr.String() != "fault" {
		t.Errorf("%q, %q, %v", out, &stderr, err)
	}
}

func TestTerminal(t *testing.T) {
	s := open(t)
	refused := s.RequestPty("xterm", 24, 80, nil)
	if out, err := s.Output("stty size"); refused != nil || err != nil || string(out) != "24 80\r\n" {
		t.Errorf("%q, %v, %v", out, refused, err)
	}
}
