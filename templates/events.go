// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"net/netip"

	"github.com/muster-project/muster/internal/pki"
)

// The etcd for Events.
const (
	EventsService = "muster-events.service"
	EventsPort    = 2382
	EventsDir     = "/var/lib/muster-events"
	// EventsDataDir is below EventsDir, so that it can be deleted if a disk is mounted there.
	EventsDataDir = EventsDir + "/data"
)

// eventsRelay is where an API server reaches the etcd for Events that is in use.
func eventsRelay() netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), EventsPort)
}

// EventsUnit is muster-events.service.
type EventsUnit struct {
	// Address is that of the host, and Hosts are those of all control planes, in the same order on each.
	Address netip.Addr
	Hosts   []netip.Addr
}

// Render returns the unit file.
func (u EventsUnit) Render() ([]byte, error) {
	n := need{what: EventsService}
	if err := n.addr("Address", u.Address).some("Hosts", len(u.Hosts)).err(); err != nil {
		return nil, err
	}
	var servers []netip.AddrPort
	for _, h := range u.Hosts {
		servers = append(servers, netip.AddrPortFrom(h, EventsPort))
	}
	identity := pki.EtcdServer("")
	return render("muster-events.service.tmpl", program{User: EtcdUser, BinDir: BinDir, Args: []string{
		"--ca=" + inPKI(identity.CA.CertFile()),
		"--cert=" + inPKI(identity.CertFile()),
		"--data-dir=" + EventsDataDir,
		"--key=" + inPKI(identity.KeyFile()),
		"--listen=" + netip.AddrPortFrom(u.Address, EventsPort).String(),
		"--relay=" + eventsRelay().String(),
		"--servers=" + joinStringers(servers),
	}})
}
