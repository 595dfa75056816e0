// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Table is the name of NAT's table of nftables, in the family inet.
const Table = "muster-vip"

// NAT forwards connections by translation of their addresses. The other API server sees this host
// as the client, so that its answers return through it.
type NAT struct {
	Port uint16 // of the API servers
}

// tolerated is by how many connections the two counters of NAT may differ in a host that forwards
// all: they are not read at the same instant.
const tolerated = 1

// chains returns the chains in which connections of other machines and of this one are translated,
// and that in which they leave.
func chains() (arrive, local, leave *nftables.Chain) {
	table := &nftables.Table{Family: nftables.TableFamilyINet, Name: Table}
	chain := func(name string, hook *nftables.ChainHook, priority *nftables.ChainPriority) *nftables.Chain {
		return &nftables.Chain{Table: table, Name: name, Type: nftables.ChainTypeNAT, Hooknum: hook, Priority: priority}
	}
	return chain("prerouting", nftables.ChainHookPrerouting, nftables.ChainPriorityNATDest),
		chain("output", nftables.ChainHookOutput, nftables.ChainPriorityNATDest),
		// Before the masquerading of pods: the first chain that translates is the last one.
		chain("postrouting", nftables.ChainHookPostrouting, nftables.ChainPriorityRef(*nftables.ChainPriorityNATSource-1))
}

// Forward replaces the rules in one transaction. The chains stay, also without rules: the kernel
// translates the packets of existing connections only while the host has such chains
// (nf_nat_unregister_fn in net/netfilter/nf_nat_core.c).
func (n NAT) Forward(addresses []netip.Addr, to netip.Addr) error {
	var conn nftables.Conn
	arrive, local, leave := chains()
	conn.AddTable(arrive.Table)
	for _, c := range []*nftables.Chain{arrive, local, leave} {
		conn.FlushChain(conn.AddChain(c))
	}
	add := func(c *nftables.Chain, exprs ...[]expr.Any) {
		conn.AddRule(&nftables.Rule{Table: c.Table, Chain: c, Exprs: slices.Concat(exprs...)})
	}
	if to.IsValid() {
		for _, a := range addresses {
			add(arrive, n.opens(a), translate(to))
			add(local, n.opens(a), translate(to))
		}
		add(leave, n.opens(to), masquerade())
	}
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("write the nftables table inet %s: %w", Table, err)
	}
	return nil
}

// opens matches the first packet of a connection to the API server at an address. A later one is
// the first for the kernel if it did not track connections before.
func (n NAT) opens(a netip.Addr) []expr.Any {
	const portOffset, flagsOffset, syn, ack = 2, 13, 0x02, 0x10
	offset := uint32(16)
	if a.Is6() {
		offset = 24
	}
	equal := func(data ...byte) expr.Any { return &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: data} }
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: 1}, equal(family(a)),
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(len(a.AsSlice())), DestRegister: 1}, equal(a.AsSlice()...),
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, equal(unix.IPPROTO_TCP),
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: portOffset, Len: 2, DestRegister: 1}, equal(binary.BigEndian.AppendUint16(nil, n.Port)...),
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: flagsOffset, Len: 1, DestRegister: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{syn | ack}, Xor: []byte{0}}, equal(syn),
	}
}

func family(a netip.Addr) byte {
	if a.Is6() {
		return unix.NFPROTO_IPV6
	}
	return unix.NFPROTO_IPV4
}

// translate is `counter dnat to ADDRESS`.
func translate(to netip.Addr) []expr.Any {
	return []expr.Any{
		&expr.Counter{}, &expr.Immediate{Register: 1, Data: to.AsSlice()},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(family(to)), RegAddrMin: 1},
	}
}

// masquerade is `ct status dnat counter masquerade`.
func masquerade() []expr.Any {
	const translated = 1 << 5 // IPS_DST_NAT
	none := make([]byte, 4)
	return []expr.Any{
		&expr.Ct{Key: expr.CtKeySTATUS, Register: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: binary.NativeEndian.AppendUint32(nil, translated), Xor: none},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: none},
		&expr.Counter{}, &expr.Masq{},
	}
}

// Working compares how many connections were translated and how many have left: the host's firewall
// is between the two.
func (NAT) Working() error {
	arrive, local, leave := chains()
	others, err1 := counted(arrive)
	own, err2 := counted(local)
	left, err3 := counted(leave)
	if err := errors.Join(err1, err2, err3); err != nil {
		return fmt.Errorf("read the nftables table inet %s: %w", Table, err)
	}
	if others+own > left+tolerated {
		return errors.New("this host drops them: add `ct status dnat accept` to the forward chain of its firewall")
	}
	return nil
}

func counted(c *nftables.Chain) (packets uint64, err error) {
	rules, err := new(nftables.Conn).GetRules(c.Table, c)
	if err == nil && len(rules) == 0 {
		err = fmt.Errorf("another program has deleted the rules of %s", c.Name)
	}
	for _, r := range rules {
		for _, e := range r.Exprs {
			if counter, is := e.(*expr.Counter); is {
				packets += counter.Packets
			}
		}
	}
	return packets, err
}

// Remove deletes the table, if it exists.
func (NAT) Remove() error {
	var conn nftables.Conn
	arrive, _, _ := chains()
	conn.DelTable(conn.AddTable(arrive.Table))
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("delete the nftables table inet %s: %w", Table, err)
	}
	return nil
}
