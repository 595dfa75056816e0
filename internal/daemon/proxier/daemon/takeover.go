// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"

	"github.com/muster-project/muster/internal/daemon/proxier"
	"github.com/muster-project/muster/internal/daemon/proxier/kernel"
	"github.com/muster-project/muster/internal/daemon/proxier/takeover"
)

// beside handles what does not concern Services themselves, once these are
// programmed: it removes what another proxy left, and checks for conflicting
// software. Removed rules may have hidden an error, so everything is compared
// again.
func (s *service) beside(ctx context.Context, p *parts) error {
	select {
	case <-ctx.Done():
		return nil
	case <-p.serving:
	}
	if s.neighbours != nil {
		// A firewall must accept Services before kube-proxy's rules are removed,
		// which may have accepted them so far.
		s.neighbours.visit(ctx, p)
	}
	if s.handover != nil {
		if err := s.handover(ctx, func() { p.inbox.Drift("cleared what kube-proxy left") }); err != nil {
			return err
		}
	}
	if s.neighbours != nil {
		s.neighbours.run(ctx, p)
	}
	return nil
}

// fromKubeProxy returns the handover from kube-proxy. It has its own connection
// to the kernel, because the proxier uses the other one.
func fromKubeProxy(how kernel.Options, foreign []netip.Prefix, o options, log *slog.Logger) func(context.Context, func()) error {
	return func(ctx context.Context, cleared func()) error {
		k, err := kernel.Open(how)
		if err != nil {
			return err
		}
		h := takeover.Handover{System: remainsOn(k, foreign, o), Log: log, Keep: o.calico, Cleared: cleared}
		h.Run(ctx)
		return k.Close()
	}
}

func remainsOn(k proxier.Kernel, foreign []netip.Prefix, o options) takeover.System {
	return takeover.System{
		IPVS: k,
		Foreign: func(f proxier.Frontend) bool {
			return slices.ContainsFunc(foreign, func(p netip.Prefix) bool { return p.Contains(f.Addr.Addr()) })
		},
		KeepDevice: o.calico,
		Forwards:   o.integrate,
	}
}

// clearKubeProxy implements --clear-kube-proxy: it removes everything at once,
// without waiting for connections. It is for state that the running program
// cannot remove, such as tables of iptables-legacy from inside its sandbox.
func clearKubeProxy(ctx context.Context, o options, log *slog.Logger) (err error) {
	k, err := kernel.Open(kernel.Options{StateDir: o.stateDir})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, k.Close()) }()
	if err := standIn(ctx, k); err != nil {
		return fmt.Errorf("kube-proxy's rules were kept, because muster-proxier does not handle Services yet: %w", err)
	}
	host := remainsOn(k, nil, o)
	r, err := host.Find(ctx)
	if err != nil {
		return err
	}
	for _, what := range r.Unseen {
		log.Warn("some of kube-proxy's rules cannot be removed by this process", "what", what)
	}
	if r.Nothing(o.calico) {
		log.Info("kube-proxy has left nothing to remove")
		return nil
	}
	log.Info("clearing what kube-proxy left", "mode", r.Mode(), "found", r.String())
	return clearShared(ctx, host, r)
}

type clearer interface {
	Find(ctx context.Context) (takeover.Remains, error)
	Clear(ctx context.Context, r takeover.Remains, now bool) error
}

// clearShared clears what a running muster-proxier may be clearing too. A transaction fails as a whole
// if one of its objects is gone, so what is left is then read again.
func clearShared(ctx context.Context, host clearer, r takeover.Remains) error {
	const attempts = 5
	for attempt := 1; ; attempt++ {
		err := host.Clear(ctx, r, false)
		if !errors.Is(err, os.ErrNotExist) || attempt == attempts {
			return err
		}
		if r, err = host.Find(ctx); err != nil {
			return err
		}
	}
}

// standIn returns an error if Services of this host still depend on what
// kube-proxy left.
func standIn(ctx context.Context, k proxier.Kernel) error {
	have, err := k.Read(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("muster-proxier has no rules in the kernel; start it first: %w", err)
	case len(have.Routes) == 0:
		return errors.New("muster-proxier has not programmed its Services yet; its log says what it waits for")
	}
	return nil
}
