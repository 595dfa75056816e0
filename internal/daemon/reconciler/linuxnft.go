// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/network/netdump"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// masqueradePriority is after that of service proxies, as only the first chain that masquerades sees a
// packet. They clear its mark there; otherwise the VXLAN packet around it is masqueraded too, and gets a
// wrong checksum (kubernetes/kubernetes#92035).
const masqueradePriority = 101 // srcnat + 1

// rule is a rule of a chain. The comment identifies it: the kernel does not return
// expressions exactly as they were written.
type rule struct {
	comment string
	exprs   []expr.Any
}

// chain is a base chain of the pods' table.
type chain struct {
	nftables.Chain
	rules []rule
}

func (m Masquerade) chains() []chain {
	postrouting := nftables.Chain{
		Name: "postrouting", Type: nftables.ChainTypeNAT, Hooknum: nftables.ChainHookPostrouting, Priority: nftables.ChainPriorityRef(masqueradePriority),
	}
	return []chain{{postrouting, m.rules()}, loopbackGuard()}
}

// rules returns the rules for the pods' networks.
func (m Masquerade) rules() []rule {
	var rules []rule
	for _, p := range m.Pods {
		for _, u := range m.Underlay {
			if u.First.Is4() == p.Addr().Is4() {
				rules = append(rules, rule{"pods of " + p.String() + " to those of " + u.String(), toPods(p, u)})
			}
		}
		rules = append(rules,
			rule{"pods of " + p.String() + " to the outside", toOutside(p)},
			rule{"hosts to pods of " + p.String() + " through WireGuard", throughTunnel(wireguard, p)})
		if len(m.Underlay) == 0 { // whose pods have to keep their addresses
			rules = append(rules, rule{"hosts to pods of " + p.String() + " through VXLAN", throughTunnel(vxlan, p)})
		}
	}
	return rules
}

func commentOf(r *nftables.Rule) string {
	text, _ := userdata.GetString(r.UserData, userdata.TypeComment)
	return text
}

// Masquerades compares the chains and the rules' comments.
func (Linux) Masquerades(m Masquerade) (bool, error) {
	c, err := nftables.New()
	if err != nil {
		return false, err
	}
	chains, err := c.ListChainsOfTableFamily(nftables.TableFamilyINet)
	if err != nil {
		return false, fmt.Errorf("list nftables chains: %w", err)
	}
	for _, want := range m.chains() {
		i := slices.IndexFunc(chains, func(ch *nftables.Chain) bool {
			return ch.Table.Name == templates.PodTable && ch.Name == want.Name && ch.Hooknum != nil
		})
		if i < 0 {
			return false, nil
		}
		rules, err := c.GetRules(chains[i].Table, chains[i])
		if err != nil {
			return false, fmt.Errorf("list the rules of nftables table inet %s: %w", templates.PodTable, err)
		}
		if !slices.EqualFunc(rules, want.rules, func(have *nftables.Rule, want rule) bool { return commentOf(have) == want.comment }) {
			return false, nil
		}
	}
	return true, nil
}

// SetMasquerade writes the table in one transaction.
func (Linux) SetMasquerade(m Masquerade) error {
	c, err := nftables.New()
	if err != nil {
		return err
	}
	table := &nftables.Table{Name: templates.PodTable, Family: nftables.TableFamilyINet}
	c.AddTable(table) // deleting a table that does not exist would be an error
	c.DelTable(table)
	c.AddTable(table)
	for _, ch := range m.chains() {
		ch.Table = table
		added := c.AddChain(&ch.Chain)
		for _, r := range ch.rules {
			c.AddRule(&nftables.Rule{
				Table: table, Chain: added, Exprs: r.exprs,
				UserData: userdata.AppendString(nil, userdata.TypeComment, r.comment),
			})
		}
	}
	if err := c.Flush(); err != nil {
		return fmt.Errorf("write nftables table inet %s: %w", templates.PodTable, err)
	}
	return forgetBare(m)
}

// header is where an IP header has its addresses.
type header struct {
	protocol       byte
	source, target uint32 // offsets, in bytes
}

func headerOf(network netip.Prefix) header {
	if network.Addr().Is6() {
		return header{unix.NFPROTO_IPV6, 8, 24}
	}
	return header{unix.NFPROTO_IPV4, 12, 16}
}

// is matches packets with the header.
func (h header) is() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{h.protocol}},
	}
}

// toOutside returns, for IPv4:
//
//	ip saddr PODS ip daddr != PODS ip daddr != 224.0.0.0/4 masquerade fully-random
func toOutside(pods netip.Prefix) []expr.Any {
	multicast := netip.MustParsePrefix("224.0.0.0/4")
	if pods.Addr().Is6() {
		multicast = netip.MustParsePrefix("ff00::/8")
	}
	h := headerOf(pods)
	return slices.Concat(h.is(), match(h.source, expr.CmpOpEq, pods), match(h.target, expr.CmpOpNeq, pods),
		match(h.target, expr.CmpOpNeq, multicast), []expr.Any{&expr.Masq{FullyRandom: true}})
}

// toPods returns, for IPv4:
//
//	ip saddr PODS ip daddr FIRST-LAST accept
func toPods(pods netip.Prefix, to inventory.AddressRange) []expr.Any {
	h := headerOf(pods)
	first, last := to.First.AsSlice(), to.Last.AsSlice()
	return slices.Concat(h.is(), match(h.source, expr.CmpOpEq, pods), []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: h.target, Len: uint32(len(first))},
		&expr.Range{Op: expr.CmpOpEq, Register: 1, FromData: first, ToData: last},
		&expr.Verdict{Kind: expr.VerdictAccept},
	})
}

// throughTunnel returns, for WireGuard and IPv4:
//
//	oifname "flannel-wg" ip saddr != PODS masquerade fully-random
//
// A connection of a host to a Service has the host's address, even if the pod that answers is on
// another host. WireGuard there drops packets from addresses that are not of the peer's pods. With VXLAN
// the reply would bypass the tunnel, and the network of a cloud drops it.
func throughTunnel(backend string, pods netip.Prefix) []expr.Any {
	h := headerOf(pods)
	device := make([]byte, unix.IFNAMSIZ)
	copy(device, tunnel(backend, pods.Addr().Is4()))
	return slices.Concat(h.is(), []expr.Any{
		&expr.Meta{Key: expr.MetaKeyOIFNAME, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: device},
	}, match(h.source, expr.CmpOpNeq, pods), []expr.Any{&expr.Masq{FullyRandom: true}})
}

// match compares the network part of the address at an offset in the IP header.
func match(offset uint32, op expr.CmpOp, p netip.Prefix) []expr.Any {
	network := ipNet(p.Masked())
	size := uint32(len(network.IP))
	return []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: size},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: size, Mask: network.Mask, Xor: make([]byte, size)},
		&expr.Cmp{Op: op, Register: 1, Data: network.IP},
	}
}

// forgetBare deletes the conntrack entries of connections that left without
// masquerading: they would stay so as long as the client sends.
func forgetBare(m Masquerade) error {
	local, err := netdump.Whole(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	filter := bareFlows{Masquerade: m}
	for _, a := range local {
		filter.local = append(filter.local, a.IP)
	}
	var errs []error
	for _, p := range m.Pods {
		family := netlink.InetFamily(unix.AF_INET)
		if p.Addr().Is6() {
			family = unix.AF_INET6
		}
		_, err := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, family, filter)
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			errs = append(errs, fmt.Errorf("delete conntrack entries without masquerading: %w", err))
		}
	}
	return errors.Join(errs...)
}

type bareFlows struct {
	Masquerade
	local []net.IP
}

// MatchConntrackFlow selects flows from pods to the outside that neither NAT nor
// IPVS translated.
func (f bareFlows) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	source, ok := netip.AddrFromSlice(flow.Forward.SrcIP)
	target, ok2 := netip.AddrFromSlice(flow.Forward.DstIP)
	if !ok || !ok2 || !inside(f.Pods, source.Unmap()) || inside(f.Pods, target.Unmap()) || target.IsMulticast() ||
		(inventory.Underlay{Addresses: f.Underlay}).Has(target.Unmap()) {
		return false
	}
	return flow.Reverse.DstIP.Equal(flow.Forward.SrcIP) && flow.Reverse.SrcIP.Equal(flow.Forward.DstIP) &&
		!slices.ContainsFunc(f.local, flow.Forward.DstIP.Equal)
}

// hostPortTable is the table of portmap
// (plugins/meta/portmap/portmap_nftables.go).
const hostPortTable = "cni_hostport"

// HostPortRules reads the plugin's tables of both families.
func (Linux) HostPortRules() ([]HostPortRule, error) {
	c, err := nftables.New()
	if err != nil {
		return nil, err
	}
	var all []HostPortRule
	for _, family := range []nftables.TableFamily{nftables.TableFamilyIPv4, nftables.TableFamilyIPv6} {
		chains, err := c.ListChainsOfTableFamily(family)
		if err != nil {
			return nil, fmt.Errorf("list nftables chains: %w", err)
		}
		for _, ch := range chains {
			if ch.Table.Name != hostPortTable {
				continue
			}
			rules, err := c.GetRules(ch.Table, ch)
			if err != nil {
				return nil, fmt.Errorf("list the rules of nftables table %s: %w", hostPortTable, err)
			}
			for _, r := range rules {
				all = append(all, HostPortRule{family == nftables.TableFamilyIPv6, ch.Name, commentOf(r)})
			}
		}
	}
	return all, nil
}
