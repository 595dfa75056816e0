// SPDX-License-Identifier: Apache-2.0

package ssh_test

import (
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/remote/ssh"
)

func TestLocalHostIsKnownByItsMachineID(t *testing.T) {
	f := newFixture(t, nil)
	host := f.host()
	host.Address = netip.MustParseAddr("127.0.0.1")
	host.SSH.Local = true
	host.SSH.MachineID = strings.Repeat("0", 31) + "1"

	_, err := ssh.Dial(t.Context(), host, f.options())
	if err == nil {
		t.Fatal("another computer with the host's address counts as the host")
	}
	mustContain(t, err.Error(), "another machine ID", "ssh.host")

	elsewhere := host
	elsewhere.Address = netip.MustParseAddr("192.0.2.1")
	c, err := ssh.Dial(t.Context(), elsewhere, f.options())
	if err != nil || ssh.IsLocal(elsewhere) {
		t.Fatalf("a computer with another address does not use SSH: %v", err)
	}
	c.Close()

	_, unmarked := os.Stat(facts.ClusterFile)
	host.SSH.MachineID = ""
	if ssh.IsLocal(host) != (unmarked == nil) {
		t.Errorf("without an ID, IsLocal is %t on a computer whose mark has the error %v", ssh.IsLocal(host), unmarked)
	}
	if host.SSH.MachineID = ssh.MachineID(); host.SSH.MachineID != "" && !ssh.IsLocal(host) {
		t.Error("this computer is not recognized by its ID")
	}
}
