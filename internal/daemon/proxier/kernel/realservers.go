// SPDX-License-Identifier: Apache-2.0

package kernel

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// More of include/uapi/linux/ip_vs.h.
const (
	cmdGetDest   = 8
	destActive   = 7
	destInactive = 8
)

// procServers is the number of virtual servers up to which /proc is faster than a request for each.
// For every page of that file, the kernel walks its table from the beginning.
const procServers = 20_000

// realServers lists the real servers of these virtual servers.
//
// /proc is incomplete: each read continues at a
// position that was counted with the virtual servers of all network namespaces
// and is looked up among those of this one, and so skips some
// (ip_vs_info_seq_next and ip_vs_info_array, Linux 6.12). Missing ones are read
// individually.
func (v *ipvs) realServers(of map[proxier.Frontend]proxier.Options) (map[proxier.Frontend][]procRealServer, error) {
	list := map[proxier.Frontend][]procRealServer{}
	var err error
	if len(of) <= procServers {
		if list, err = readProc(); err != nil {
			return nil, err
		}
	}
	for f := range of {
		if _, there := list[f]; there {
			continue
		}
		if list[f], err = v.dests(f); err != nil {
			return nil, fmt.Errorf("read the real servers of %s: %w", f, err)
		}
	}
	return list, nil
}

// dests lists the real servers of one virtual server, sorted.
func (v *ipvs) dests(f proxier.Frontend) ([]procRealServer, error) {
	var list []procRealServer
	err := v.dumpAbout(cmdGetDest, func(b *batch) { encodeService(b, f, proxier.Options{}, false) },
		func() { list = nil },
		func(body []byte) error {
			d, err := decodeDest(body, f.Addr.Addr().Is4())
			list = append(list, d)
			return err
		})
	slices.SortFunc(list, func(a, b procRealServer) int { return a.Addr.Compare(b.Addr) })
	return list, err
}

// decodeDest reads one entry of the list of real servers.
func decodeDest(body []byte, v4 bool) (procRealServer, error) {
	outer, err := parseAttrs(body)
	if err != nil {
		return procRealServer{}, err
	}
	in, err := parseAttrs(outer[attrDest])
	if err != nil {
		return procRealServer{}, err
	}
	for _, want := range []struct {
		kind uint16
		size int
	}{{destAddr, 16}, {destPort, 2}, {destWeight, 4}, {destActive, 4}, {destInactive, 4}} {
		if len(in[want.kind]) < want.size {
			return procRealServer{}, fmt.Errorf("IPVS real server: attribute %d has %d bytes, want %d", want.kind, len(in[want.kind]), want.size)
		}
	}
	addr := netip.AddrFrom16([16]byte(in[destAddr]))
	if v4 {
		addr = netip.AddrFrom4([4]byte(in[destAddr]))
	}
	number := func(kind uint16) uint32 { return binary.NativeEndian.Uint32(in[kind]) }
	return procRealServer{
		Dest:  proxier.Dest{Addr: netip.AddrPortFrom(addr, binary.BigEndian.Uint16(in[destPort])), Weight: number(destWeight)},
		conns: int(number(destActive)) + int(number(destInactive)),
	}, nil
}
