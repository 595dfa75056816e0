// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// connect relays both directions, and ends when either side does.
func TestConnect(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	go func() {
		for {
			conn, err := server.Accept()
			if err != nil {
				return
			}
			go func() { _, _ = io.Copy(conn, conn) }()
		}
	}()
	in, send := io.Pipe()
	receive, out := io.Pipe()
	ended := make(chan error, 1)
	go func() { ended <- run(t.Context(), []string{"connect", server.Addr().String()}, in, out) }()
	got := make([]byte, 4)
	if _, err := io.WriteString(send, "ping"); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(receive, got); err != nil || string(got) != "ping" {
		t.Fatalf("%q, %v", got, err)
	}
	send.Close()
	select {
	case err := <-ended:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(10 * time.Second):
		t.Error("it continues without its input")
	}
	server.Close()
	if err := run(t.Context(), []string{"connect", server.Addr().String()}, strings.NewReader(""), io.Discard); err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("no server: %v", err)
	}
}
