// SPDX-License-Identifier: Apache-2.0

package protocol

import "net/netip"

// Calls from muster to muster-node that test whether the network between hosts carries packets with the
// addresses of pods.
const (
	// Request.Data (a password) -> Arrival…, the first one empty, when the host is ready; open until the call ends
	OpCapture Op = "capture"
	// Request.Probes, Data (the password) -> []uint32, the IDs of those that were sent: no router is in between
	OpProbe Op = "probe"
)

// ProbePasswordSize is the length of the password of OpCapture and OpProbe, in bytes.
const ProbePasswordSize = 16

// Probe is a series of UDP packets to another host, in pairs: one between the addresses of two pods, and
// one between those of the hosts. All addresses are of one family.
type Probe struct {
	ID             uint32 // above 0
	From           netip.Addr
	To             netip.AddrPort
	FromPod, ToPod netip.Addr
}

// Arrival reports that a host has received a packet of a probe with the addresses of pods or, without
// Pods, most of those with the addresses of the hosts.
type Arrival struct {
	ID   uint32
	Pods bool `json:",omitempty"`
}
