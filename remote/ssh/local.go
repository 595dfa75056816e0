// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/user"
	"slices"
	"strings"

	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote/ssh/internal/inprocess"
)

// markFile is facts.ClusterFile, which each installed host has.
const markFile = "/etc/muster/cluster"

// MachineID returns the ID of this computer (machine-id(5)), or "" if it has none.
func MachineID() string {
	text, _ := os.ReadFile("/etc/machine-id") // macOS has none
	return strings.TrimSpace(string(text))
}

// IsLocal reports whether Dial runs a host's commands on this computer. The host has to allow that, and this computer has to
// have its address and its machine ID: many computers have the same private address. If the inventory has no ID, this computer
// has to be installed already. Its mark then shows which host of which cluster it is.
func IsLocal(host inventory.Host) bool {
	if !MayBeLocal(host) {
		return false
	}
	if host.SSH.MachineID != "" {
		return host.SSH.MachineID == MachineID()
	}
	_, err := os.Stat(markFile)
	return err == nil
}

// MayBeLocal reports whether a host allows local commands, and this computer has its address.
func MayBeLocal(host inventory.Host) bool {
	if !host.SSH.Local {
		return false
	}
	own, _ := net.InterfaceAddrs() // without them it is not known to be local
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr() == host.Address
	})
}

// refuseNamesake returns an error if the route to a host that is not local ends at this computer, because that has the same address.
func refuseNamesake(host inventory.Host, hops []hop) error {
	first := hops[0]
	if !MayBeLocal(host) || len(hops) > 1 || first.proxy != "" || first.host != host.Address.String() {
		return nil
	}
	why := "has another machine ID than the inventory"
	if host.SSH.MachineID == "" {
		why = "is in no cluster, and the inventory has no machine ID for the host"
	}
	return fmt.Errorf("this computer has the address %s, but may not be host %s: it %s; run muster on that host, or reach it with ssh.host or ssh.bastion; "+
		"if this computer is meant, write `machineID: %s` beside `local: true`", host.Address, host.Name, why, MachineID())
}

func dialLocal(ctx context.Context, o Options) (*Conn, error) {
	me, err := user.Current()
	if err != nil {
		return nil, err
	}
	server, err := inprocess.New()
	if err != nil {
		return nil, err
	}
	o.Dial = func(context.Context, string, string) (net.Conn, error) { return server.Connect() }
	return connect(ctx, []hop{{local: true, alias: "localhost", host: "localhost", user: me.Username, hostKey: server.HostKey}}, o)
}
