// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"context"
	"net"
	"net/netip"
	"os/user"
	"slices"

	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote/ssh/internal/inprocess"
)

// IsLocal reports whether Dial runs a host's commands on this computer. The host has to allow that, and this computer has to
// have its address, so that a copy of the inventory on another computer uses SSH.
func IsLocal(host inventory.Host) bool {
	if !host.SSH.Local {
		return false
	}
	own, _ := net.InterfaceAddrs() // without them it is not known to be local
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr() == host.Address
	})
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
