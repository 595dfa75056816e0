// SPDX-License-Identifier: Apache-2.0

// Package notifytest stands in for systemd in tests of services.
package notifytest

import (
	"net"
	"path/filepath"
	"testing"
)

// Listen returns the socket to which the process under test sends its messages for
// systemd: see sd_notify(3). It is closed when the test ends.
func Listen(t testing.TB) *net.UnixConn {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return conn
}
