// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/daemon/proxier"
	"github.com/muster-project/muster/internal/daemon/proxier/neighbours"
)

// neighbourTick is the interval at which other firewalls are checked.
// Administrators change them, and reloading one deletes muster's rules in it.
const neighbourTick = time.Minute

// conflictWatcher checks other software on the host that affects the packets of
// Services. One goroutine uses it, except for found.
type conflictWatcher struct {
	log       *slog.Logger
	integrate bool // add accepting rules to firewalls
	calico    bool // create an empty kube-ipvs0
	every     time.Duration
	found     atomic.Int64 // number of findings at the last check

	// From package neighbours.
	look   func() ([]neighbours.Finding, error)
	ensure func(neighbours.Integration) ([]string, error)
	device func() error

	told map[string]struct{}
}

func newConflictWatcher(o options, log *slog.Logger) *conflictWatcher {
	return &conflictWatcher{
		log: log, integrate: o.integrate, calico: o.calico, every: neighbourTick,
		look: withoutOpened(installerRules, neighbours.Look), ensure: neighbours.Integration.Ensure, device: neighbours.EnsureDevice,
	}
}

// installerRules exists on a host whose ufw or firewalld has the rules of muster's installer.
const installerRules = "/etc/muster/firewall.json"

// withoutOpened returns look, without its findings about ufw and firewalld while the file rules exists.
func withoutOpened(rules string, look func() ([]neighbours.Finding, error)) func() ([]neighbours.Finding, error) {
	return func() ([]neighbours.Finding, error) {
		all, err := look()
		if _, missing := os.Stat(rules); missing != nil {
			return all, err
		}
		return slices.DeleteFunc(all, func(f neighbours.Finding) bool { return ofFrontend.MatchString(f.Where) }), err
	}
}

// ofFrontend matches the chains of ufw and firewalld.
var ofFrontend = regexp.MustCompile(`table (ip6? filter|inet firewalld)$`)

// run checks periodically until ctx ends.
func (n *conflictWatcher) run(ctx context.Context, p *parts) {
	ticks := time.NewTicker(n.every)
	defer ticks.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
			n.visit(ctx, p)
		}
	}
}

// visit applies the configured integrations once and reports findings. Errors do
// not affect Services: they are logged, and the check is repeated.
func (n *conflictWatcher) visit(ctx context.Context, p *parts) {
	if n.calico {
		n.fault("kube-ipvs0 for Calico", n.device())
	}
	if n.integrate {
		var services []netip.Prefix
		if err := p.proxier.Look(ctx, func(_ *proxier.Model, have proxier.State) { services = slices.Collect(maps.Keys(have.Routes)) }); err != nil {
			return // the program ends
		}
		changed, err := n.ensure(neighbours.Integration{Services: services})
		n.fault("accept Services in firewalls", err)
		for _, where := range changed {
			n.log.Info("a firewall accepts Services now", "where", where)
		}
	}
	findings, err := n.look()
	n.fault("check firewalls and bridges", err)
	n.found.Store(int64(len(findings)))
	told := map[string]struct{}{}
	for _, f := range findings {
		text := f.String()
		told[text] = struct{}{}
		if _, before := n.told[text]; before {
			continue
		}
		n.log.Warn("a firewall or bridge may block Services", "where", f.Where, "what", f.What)
		p.reporter.warnNode("ServicesBlocked", "Look", text)
	}
	n.told = told
}

func (n *conflictWatcher) fault(what string, err error) {
	if err != nil {
		n.log.Warn("cannot check for conflicting software; trying again", "action", what, "error", err)
	}
}
