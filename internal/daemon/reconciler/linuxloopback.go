// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/templates"
)

// loopbackGuard keeps pods from the services that listen on the host's loopback address. Host ports need route_localnet on the
// bridge, with which a pod could otherwise send packets there (CVE-2020-8558):
//
//	iifname "cni0" ip daddr 127.0.0.0/8 ct state new ct status ! dnat drop
func loopbackGuard() chain {
	const statusDNAT = 1 << 5 // IPS_DST_NAT
	loopback := netip.MustParsePrefix("127.0.0.0/8")
	bridge := make([]byte, unix.IFNAMSIZ)
	copy(bridge, templates.PodBridge)
	h := headerOf(loopback)
	drop := slices.Concat(
		[]expr.Any{&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: bridge}},
		h.is(), match(h.target, expr.CmpOpEq, loopback),
		connectionBit(expr.CtKeySTATE, expr.CtStateBitNEW, expr.CmpOpNeq), connectionBit(expr.CtKeySTATUS, statusDNAT, expr.CmpOpEq),
		[]expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}})
	return chain{
		Chain: nftables.Chain{Name: "input", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityFilter},
		rules: []rule{{"pods to the host's loopback address", drop}},
	}
}

// connectionBit compares a bit of the packet's connection with zero.
func connectionBit(key expr.CtKey, bit uint32, op expr.CmpOp) []expr.Any {
	zero := make([]byte, 4)
	return []expr.Any{
		&expr.Ct{Key: key, Register: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: binaryutil.NativeEndian.PutUint32(bit), Xor: zero},
		&expr.Cmp{Op: op, Register: 1, Data: zero},
	}
}
