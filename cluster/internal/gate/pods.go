// SPDX-License-Identifier: Apache-2.0

package gate

import (
	"context"
	"time"

	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/templates"
)

// podsTimeout limits a look at the pods of a node.
const podsTimeout = 20 * time.Second

// recordPods notes the pods of a host that is about to be changed. If the API does not answer, the change may be its repair.
func (g *Gate) recordPods(ctx context.Context, host string) {
	if _, isNode := g.before[host][templates.KubeletService]; g.API == nil || !isNode || g.before[host][templates.BalancerService] != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, podsTimeout)
	defer cancel()
	if o, err := workload.ReadOccupancy(g.API(ctx), host); err == nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.hosts[host].occupancy = &o
	}
}

// room is what has become of the pods of a host, and of the room for them.
type room struct {
	harm   []string // see workload.Occupancy.Harm
	full   bool
	shrunk bool // also if that is not known
	err    error
}

// lookAtRoom asks the API only if a change of the kubelet or a refused test pod needs that.
func (g *Gate) lookAtRoom(ctx context.Context, host string, now diagnose.Probes) room {
	g.mu.Lock()
	p := g.hosts[host]
	before, changed, takenBack := p.occupancy, p.changed(kubelet.Phase{}.Name()), p.verdict != nil
	g.mu.Unlock()
	if before == nil || !changed && now[health.ProbeAdmission] == nil {
		return room{shrunk: changed}
	}
	ctx, cancel := context.WithTimeout(ctx, podsTimeout)
	defer cancel()
	o, err := workload.ReadOccupancy(g.API(ctx), host)
	if err != nil {
		return room{shrunk: changed, err: err}
	}
	r := room{full: o.Node.Full(o.Pods), shrunk: changed && o.Shrunk(*before)}
	if changed && !takenBack {
		r.harm, r.err = o.Harm(g.API(ctx), *before)
	}
	return r
}

// verdict returns that for harm to pods, or nil.
func (r room) verdict() *verdict {
	if len(r.harm) == 0 {
		return nil
	}
	return &verdict{findings: []*diagnose.Finding{{Says: r.harm[0], Evidence: prose.FirstLines(r.harm[1:], 5)}}}
}
