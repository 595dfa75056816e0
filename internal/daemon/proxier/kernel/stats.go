// SPDX-License-Identifier: Apache-2.0

package kernel

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// Stats are the counters of a virtual server since its creation. In is from
// clients to real servers.
type Stats struct {
	Connections           uint64
	PacketsIn, PacketsOut uint64
	BytesIn, BytesOut     uint64
}

// ReadStats reads the counters of every virtual server, including foreign ones.
// It may run concurrently with a [Kernel], because it uses its own socket. The
// kernel updates the counters every two seconds.
func ReadStats(ctx context.Context) (map[proxier.Frontend]Stats, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	v, err := dialIPVS()
	if err != nil {
		return nil, err
	}
	list, err := v.stats()
	return list, errors.Join(err, v.close())
}

func (v *ipvs) stats() (map[proxier.Frontend]Stats, error) {
	var list map[proxier.Frontend]Stats
	err := v.dump(cmdGetService,
		func() { list = map[proxier.Frontend]Stats{} },
		func(body []byte) error {
			f, s, ok, err := decodeStats(body)
			if ok {
				list[f] = s
			}
			return err
		})
	return list, wrap("read the counters of IPVS", err)
}

// decodeStats reads the counters from one entry of the list of services.
func decodeStats(body []byte) (f proxier.Frontend, s Stats, ok bool, err error) {
	f, _, ok, err = decodeService(body)
	if err != nil || !ok {
		return f, s, false, err
	}
	outer, err := parseAttrs(body)
	if err != nil {
		return f, s, false, err
	}
	service, err := parseAttrs(outer[attrService])
	if err != nil {
		return f, s, false, err
	}
	counters, err := parseAttrs(service[svcStats64])
	if err != nil {
		return f, s, false, err
	}
	for kind, to := range map[uint16]*uint64{
		statsConns: &s.Connections, statsInPackets: &s.PacketsIn, statsOutPackets: &s.PacketsOut,
		statsInBytes: &s.BytesIn, statsOutBytes: &s.BytesOut,
	} {
		if len(counters[kind]) != 8 {
			return f, s, false, fmt.Errorf("IPVS counters of %s: attribute %d has %d bytes, want 8", f, kind, len(counters[kind]))
		}
		*to = binary.NativeEndian.Uint64(counters[kind])
	}
	return f, s, true, nil
}

// RealServerStats are the counters of a real server.
type RealServerStats struct {
	Weight      uint32
	Connections int // including closing ones
}

// ReadRealServers reads the real servers of some virtual servers, and omits those
// that do not exist. It may run concurrently with a [Kernel].
func ReadRealServers(ctx context.Context, of []proxier.Frontend) (map[proxier.Frontend]map[netip.AddrPort]RealServerStats, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	v, err := dialIPVS()
	if err != nil {
		return nil, err
	}
	found, err := v.details(of)
	return found, errors.Join(err, v.close())
}

func (v *ipvs) details(of []proxier.Frontend) (map[proxier.Frontend]map[netip.AddrPort]RealServerStats, error) {
	found := map[proxier.Frontend]map[netip.AddrPort]RealServerStats{}
	for _, f := range of {
		_, there, err := v.server(f)
		if err != nil {
			return nil, fmt.Errorf("read the virtual server %s: %w", f, err)
		}
		if !there {
			continue
		}
		list, err := v.dests(f)
		if err != nil {
			return nil, fmt.Errorf("read the real servers of %s: %w", f, err)
		}
		found[f] = map[netip.AddrPort]RealServerStats{}
		for _, d := range list {
			found[f][d.Addr] = RealServerStats{d.Weight, d.conns}
		}
	}
	return found, nil
}
