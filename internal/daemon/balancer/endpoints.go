// SPDX-License-Identifier: Apache-2.0

//go:build linux

package balancer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"

	"github.com/cenkalti/backoff/v5"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// slicePath selects the one EndpointSlice that API servers keep of themselves
// (k8s.io/kubernetes/pkg/controlplane/reconcilers). A role may name an object for
// list and watch too, if the request selects it by its name.
var slicePath = kube.Where(kube.In(kube.EndpointSlices, "default"), "metadata.name=kubernetes")

// endpointSlice is the part of an EndpointSlice that is needed here.
type endpointSlice struct {
	Endpoints []struct {
		Addresses  []string
		Conditions struct{ Ready *bool }
	}
	Ports []struct{ Port uint16 }
}

// servers are the addresses of a slice; none if it has not one port.
func (s endpointSlice) servers() []netip.AddrPort {
	if len(s.Ports) != 1 {
		return nil
	}
	var all []netip.AddrPort
	for _, e := range s.Endpoints {
		if e.Conditions.Ready != nil && !*e.Conditions.Ready || len(e.Addresses) == 0 {
			continue
		}
		if addr, err := netip.ParseAddr(e.Addresses[0]); err == nil {
			all = append(all, netip.AddrPortFrom(addr, s.Ports[0].Port))
		}
	}
	return all
}

// followAPI keeps the list of servers as the API has it, which it asks through the
// balancer's own address. Without the API the last list stays.
func (b *Balancer) followAPI(ctx context.Context) {
	as := b.As
	pauses := backoff.ExponentialBackOff{
		InitialInterval: b.timing.retryWatch, Multiplier: 1.5, RandomizationFactor: backoff.DefaultRandomizationFactor,
		MaxInterval: 30 * b.timing.retryWatch, // 1,000 nodes ask an API that may be in trouble
	}
	pauses.Reset()
	last := ""
	for {
		as.Server = fmt.Sprint("https://", b.self.Load())
		err := kube.Follow(ctx, b.API, as, slicePath, func(all []endpointSlice) {
			pauses.Reset()
			for _, slice := range all {
				b.learn(slice.servers())
			}
		}, func(event string, slice endpointSlice) {
			if event != "DELETED" {
				b.learn(slice.servers())
			}
		})
		if ctx.Err() != nil {
			return
		}
		if err != nil && err.Error() != last {
			last = err.Error()
			b.Log.Warn("the list of API servers is not followed; trying again", "error", err)
		}
		if !poll.Sleep(ctx, pauses.NextBackOff()) {
			return
		}
	}
}

// learn takes the list of the API and remembers it for the next start.
func (b *Balancer) learn(addrs []netip.AddrPort) {
	if !b.servers.list(fromAPI, addrs) {
		return
	}
	b.Log.Info("the API lists its servers", "servers", addrs)
	data, err := json.Marshal(addrs)
	if err == nil {
		err = atomicfile.Write(b.MemoryPath, 0o600, append(data, '\n'))
	}
	if err != nil {
		b.Log.Warn("the list of API servers is not remembered for the next start", "error", err)
	}
}

// remembered is what learn wrote last. Without it the configuration has to do.
func (b *Balancer) remembered() []netip.AddrPort {
	data, err := os.ReadFile(b.MemoryPath)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var addrs []netip.AddrPort
	if err == nil {
		err = json.Unmarshal(data, &addrs)
	}
	if err != nil {
		b.Log.Warn("read the API servers of the last run; starting with those of the configuration", "file", b.MemoryPath, "error", err)
		return nil
	}
	return addrs
}
