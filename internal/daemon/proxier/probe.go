// SPDX-License-Identifier: Apache-2.0

package proxier

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// Probe is the result of reading a small part of IPVS, at a cost that does not
// depend on the number of Services.
type Probe struct {
	Count   int                 // IPv4 virtual servers, including foreign ones; -1 if the kernel does not report it
	Servers map[Frontend]Server // the requested ones that exist
}

// IPVS sends no events, so it is polled: the number of virtual servers, and
// whether a few of muster's, others each time, are unchanged. The first probe
// detects `ipvsadm -C` and a deleted virtual server; a changed real server is
// detected when its turn comes, or by the periodic verification. A probe takes
// about thirty system calls for any number of Services.
const (
	probePeriod  = 500 * time.Millisecond
	probeSamples = 4
	longestDoubt = time.Minute
)

// prober has what probes are compared with.
type prober struct {
	count   int           // expected number of IPv4 virtual servers; -1 if unknown
	doubt   time.Duration // how long the count was ignored last time
	believe time.Time     // time from which the count is used again
	counted bool          // the count is the reason for the next full pass
}

// start reads the count for a state that is read right after.
func (b *prober) start(ctx context.Context, k Kernel) error {
	now, err := k.Probe(ctx, nil)
	if err != nil {
		return err
	}
	b.count = now.Count
	return nil
}

// follow updates the count after a plan was applied.
func (b *prober) follow(p Plan) {
	for _, c := range p.Servers {
		switch {
		case b.count < 0 || !c.Frontend.Addr.Addr().Is4():
		case c.Verb == AddServer:
			b.count++
		case c.Verb == DelServer:
			b.count--
		}
	}
}

// settle ends a successful pass. If the count was wrong although nothing of
// muster's had changed, another program has virtual servers too. Each time that
// happens, the count is ignored for twice as long, so that not every change by
// that program causes a full comparison.
func (b *prober) settle(changes int, now time.Time) {
	if b.counted && changes == 0 {
		b.doubt = min(max(2*b.doubt, time.Second), longestDoubt)
		b.believe = now.Add(b.doubt)
	}
	b.counted = false
}

// trust uses the count again at once.
func (b *prober) trust() { b.doubt, b.believe = 0, time.Time{} }

// probe returns how the kernel's state differs from what was applied, "" if it
// does not.
func (p *Proxier) probe(ctx context.Context) (drift string) {
	if p.resync != "" {
		return "" // a full pass is due anyway
	}
	sample := p.sample()
	now, err := p.Kernel.Probe(ctx, sample)
	switch {
	case ctx.Err() != nil:
		return ""
	case err != nil:
		return fmt.Sprintf("IPVS could not be probed: %v", err)
	}
	if drift := p.differing(sample, now); drift != "" {
		return drift
	}
	if now.Count == p.prober.count || time.Now().Before(p.prober.believe) {
		return ""
	}
	p.prober.counted = true
	return fmt.Sprintf("there are %d IPv4 virtual servers, %d were left", now.Count, p.prober.count)
}

func (p *Proxier) differing(sample []Frontend, now Probe) string {
	for _, f := range sample {
		server, there := now.Servers[f]
		left := p.have.Servers[f]
		if !there || server.Options != left.Options || !slices.Equal(server.Dests, left.Dests) {
			return fmt.Sprintf("virtual server %s is not as it was left", f)
		}
	}
	return ""
}

// sample returns a few of muster's virtual servers. Go starts each iteration over
// a map at a random position.
func (p *Proxier) sample() []Frontend {
	list := make([]Frontend, 0, probeSamples)
	for f := range p.Model.Want().Servers {
		if len(list) == cap(list) {
			break
		}
		if _, there := p.have.Servers[f]; there {
			list = append(list, f)
		}
	}
	return list
}
