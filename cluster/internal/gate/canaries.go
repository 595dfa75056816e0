// SPDX-License-Identifier: Apache-2.0

package gate

import (
	"context"

	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/phases/kubelet"
)

// beginTest counts a host as a canary until end is called, unless one of its kind has passed.
func (g *Gate) beginTest(host string) (end func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for name, p := range g.hosts {
		if p.passed && g.kinds[name] == g.kinds[host] {
			return func() {}
		}
	}
	g.canaries++
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.canaries--
	}
}

// awaitCanaries keeps a host from beginning while a canary of any lane is being probed. A change may be harmless on the
// first worker by chance, for example if that runs no pods, and show its harm on the control plane.
func (g *Gate) awaitCanaries(ctx context.Context) error {
	return poll.Until(ctx, func(context.Context) (bool, error) {
		g.mu.Lock()
		defer g.mu.Unlock()
		if len(g.rejected()) > 0 {
			return false, errStopped
		}
		return g.canaries == 0, nil
	})
}

// triesKubelet reports whether a host is the first of its kind whose kubelet has changed. It has to pass twice, as
// some settings take effect only after the kubelet has published them in its Node.
func (g *Gate) triesKubelet(host string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for name, p := range g.hosts {
		if p.passed && p.slots == 0 && p.changed(kubelet.Phase{}.Name()) && g.kinds[name] == g.kinds[host] {
			return false
		}
	}
	return g.hosts[host].changed(kubelet.Phase{}.Name())
}
