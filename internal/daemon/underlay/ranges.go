// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"encoding/binary"
	"hash/fnv"
	"math/bits"
	"net/netip"

	"github.com/muster-project/muster/inventory"
)

// maxSize is how many addresses of a range are used: an IPv6 one may have more than fit into 64 bits.
const maxSize = 1 << 32

func size(r inventory.AddressRange) uint64 {
	firstHigh, first := halves(r.First)
	lastHigh, last := halves(r.Last)
	if firstHigh != lastHigh || last-first >= maxSize {
		return maxSize
	}
	return last - first + 1
}

func halves(a netip.Addr) (high, low uint64) {
	b := a.As16()
	return binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(b[8:])
}

// plus returns the address that comes n after another one.
func plus(a netip.Addr, n uint64) netip.Addr {
	high, low := halves(a)
	low, carry := bits.Add64(low, n, 0)
	var b [16]byte
	binary.BigEndian.PutUint64(b[:8], high+carry)
	binary.BigEndian.PutUint64(b[8:], low)
	out := netip.AddrFrom16(b)
	if a.Is4() {
		out = out.Unmap()
	}
	return out
}

// free returns an address of the ranges that is not taken, or none. The search begins at a place
// that depends on the name of the pod. So all allocators select the same one for a pod, and one
// that was just released, which neighbours may still have in their caches, is rarely the next.
func free(ranges []inventory.AddressRange, f family, name string, taken func(netip.Addr) bool) (a netip.Addr, ok bool) {
	var total uint64
	for _, r := range ranges {
		if familyOf(r.First) == f {
			total += size(r)
		}
	}
	if total == 0 {
		return a, false
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(name)) // never fails
	start := h.Sum64() % total
	for i := range total {
		if a = nth(ranges, f, (start+i)%total); !taken(a) {
			return a, true
		}
	}
	return netip.Addr{}, false
}

// nth returns an address by its position in the ranges of a family.
func nth(ranges []inventory.AddressRange, f family, n uint64) netip.Addr {
	for _, r := range ranges {
		if familyOf(r.First) != f {
			continue
		}
		if s := size(r); n >= s {
			n -= s
			continue
		}
		return plus(r.First, n)
	}
	return netip.Addr{}
}
