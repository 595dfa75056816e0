// SPDX-License-Identifier: Apache-2.0

package kernel

import (
	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// A program on this host may connect from a port that is the NodePort of a
// Service, because it or the kernel chose that port. Replies to it are then
// addressed to a virtual server, and IPVS takes them: with TCP the SYN-ACK is
// enough (tcp_conn_schedule, Linux 6.12).
//
// Connection tracking recognises such replies. The chain `hide` clears the port
// in these packets before IPVS, and `show` restores it after IPVS:
//
//	chain hide { ct original saddr . protocol . ct original proto-src @owned
//	               ct original daddr . protocol . ct original proto-dst != @owned dport set 0 }
//	chain show { dport 0 dport set ct original proto-src }
//
// Replies of Services are not changed, because IPVS has to handle them.
const (
	hideChain = "hide"
	showChain = "show"

	priorityShowIn  = 101 // IPVS is at 98 and 99, NAT at 100
	priorityShowOut = -97 // IPVS is at -99 and -98
)

func ownChains() []chain {
	show := [][]expr.Any{answersGoTo(showChain)}
	return []chain{
		{name: hideChain, encoded: true},
		{name: showChain, encoded: true},
		{name: "show-in", kind: nftables.ChainTypeFilter, hook: nftables.ChainHookInput, priority: priorityShowIn, rules: show},
		{name: "show-out", kind: nftables.ChainTypeFilter, hook: nftables.ChainHookOutput, priority: priorityShowOut, rules: show},
	}
}

// hideRule clears the destination port.
func (f ipFamily) hideRule(t transport) *encoded {
	r := &encoded{}
	// nft reads `ct original proto-src` only after a match of the protocol's header.
	r.add(join(f.is(), t.is(), destinationPort(expr.CmpOpNeq, 0))...)
	r.original(f, unix.NFT_CT_SRC_IP, unix.NFT_CT_SRC_IP6, unix.NFT_CT_PROTO_SRC)
	r.add(f.in(proxier.SetOwned)...)
	r.original(f, unix.NFT_CT_DST_IP, unix.NFT_CT_DST_IP6, unix.NFT_CT_PROTO_DST)
	r.add(f.notIn(proxier.SetOwned)...)
	r.add(&expr.Immediate{Register: firstRegister, Data: []byte{0, 0}}, t.writePort(destinationPortAt))
	return r
}

// showRule restores the destination port.
func showRule(t transport) *encoded {
	r := &encoded{}
	r.add(join(t.is(), destinationPort(expr.CmpOpEq, 0))...)
	r.raw(asked(unix.NFT_CT_PROTO_SRC, firstRegister))
	r.add(t.writePort(destinationPortAt))
	return r
}

func destinationPort(op expr.CmpOp, port uint16) []expr.Any {
	return []expr.Any{
		&expr.Payload{DestRegister: spareRegister, Base: expr.PayloadBaseTransportHeader, Offset: destinationPortAt, Len: 2},
		&expr.Cmp{Op: op, Register: spareRegister, Data: binaryutil.BigEndian.PutUint16(port)},
	}
}

// original loads address . protocol . port of one end of the connection's first
// packet.
func (r *encoded) original(f ipFamily, v4, v6, port uint32) {
	address, next := v6, firstRegister+f.size/4
	if f.v4 {
		address = v4
	}
	r.raw(asked(address, firstRegister))
	r.add(&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: next})
	r.raw(asked(port, next+1))
}

// ownRules returns the rules of both chains.
func ownRules(used []ipFamily) map[string][]*encoded {
	rules := map[string][]*encoded{hideChain: nil}
	for _, t := range append(transports(), transport{number: unix.IPPROTO_UDP, unchecked: true}) {
		for _, f := range used {
			rules[hideChain] = append(rules[hideChain], f.hideRule(t))
		}
		rules[showChain] = append(rules[showChain], showRule(t))
	}
	return rules
}
