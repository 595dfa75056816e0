// SPDX-License-Identifier: Apache-2.0

// Package reconciler repairs the network configuration that muster, flannel and
// the CNI plugins wrote to a node's kernel when another program changes it:
// routes to other hosts' pods, the pods' bridge, masquerading, host ports, kernel
// parameters and the CNI configuration.
//
// flannel and the CNI plugins write most of it once and never check it, while a
// restart of the host's firewall or network service deletes it. The kernel
// announces such changes, so that a repair takes a fraction of a second; changes
// that it does not announce are found by a comparison every few seconds.
package reconciler

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/templates"
)

// Reconciler compares the kernel's state with what it should be, and repairs it.
type Reconciler struct {
	Config templates.Reconciler
	Host   *host.Host // its files and programs
	Kernel Kernel
	// Underlay is used if the configuration has one.
	Underlay Underlay
	API      kube.StreamAPI
	As       kube.Credentials // may list Nodes
	// RestartFlannel is called when flannel's own device is missing for too long.
	RestartFlannel func(context.Context) error
	Logf           func(format string, args ...any)

	peers     peers
	wanted    map[netip.Prefix]Route   // by the last comparison
	direct    map[netip.Addr]bool      // hosts that need no tunnel; determined again after each announcement
	absent    time.Time                // since when flannel's device is missing; zero if it exists
	bare      map[string]time.Time     // since when a device of flannel's has no address
	unused    map[string]time.Time     // since when no host uses a backend
	orphans   map[string]time.Time     // containers whose host ports no file explains, and since when
	strays    map[netip.Addr]time.Time // served addresses that no pod has, and since when
	passed    map[netip.Addr]string    // addresses that the API has given to another pod than that of this container
	asked     int                      // peers.received when passed was read
	failures  map[string]string
	conflicts map[string]conflict // by what was repaired
	report    Report
}

const (
	// Every is the maximum time between comparisons.
	Every = 3 * time.Second
	// settle is how long to wait for more announcements of one change, such as a
	// restart of the network service.
	settle = 100 * time.Millisecond
	// maxRest is well below WatchdogSec of muster-reconciler.service.
	maxRest = 30 * time.Second
)

// A part checks and repairs one kind of state, and returns what it repaired.
type part struct {
	name string
	run  func(context.Context) (repaired []string, err error)
}

func (r *Reconciler) parts() []part {
	if r.Config.OnlySettings {
		return []part{{"settings", r.settings}}
	}
	parts := []part{
		{"settings", r.settings},
		{"masquerading", r.masquerading},
		{"cni-configuration", r.cniConfiguration},
		{"bridge", r.bridge},
		{"routes", r.routes},
		{"host-ports", r.hostPorts},
	}
	if r.Config.Underlay != nil {
		parts = append(parts, part{"underlay", r.underlay})
	}
	return parts
}

// Run compares at once, after each change that the kernel announces, and every
// few seconds.
func (r *Reconciler) Run(ctx context.Context) error {
	changed := make(chan struct{}, 1)
	poke := func() {
		select {
		case changed <- struct{}{}:
		default: // a comparison is pending already
		}
	}
	go r.repeat(ctx, "follow the kernel's announcements", func() error { return r.Kernel.Watch(ctx, poke) })
	if !r.Config.OnlySettings {
		go r.repeat(ctx, "follow the cluster's nodes", func() error { return r.peers.follow(ctx, r.API, r.As, poke) })
	}
	rest := r.timed(ctx)
	if _, err := daemon.SdNotify(false, daemon.SdNotifyReady); err != nil {
		r.Logf("notify systemd: %v", err)
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(max(Every, rest)):
		case <-changed:
			r.direct = nil
			if !poll.Sleep(ctx, rest) {
				return nil
			}
		}
		rest = r.timed(ctx)
	}
}

// timed compares, and returns the minimum time until the next comparison. On a
// host with very many routes or rules, comparing may use a fifth of a processor.
func (r *Reconciler) timed(ctx context.Context) time.Duration {
	begun := time.Now()
	r.Once(ctx)
	// systemd restarts a reconciler that hangs.
	if _, err := daemon.SdNotify(false, daemon.SdNotifyWatchdog); err != nil {
		r.Logf("notify systemd: %v", err)
	}
	if last := r.report.Last; last != nil && !last.Time.Before(begun) {
		return r.backoff(begun)
	}
	return max(min(4*time.Since(begun), maxRest), settle)
}

// repeat runs f again whenever it returns. The pauses grow and are random, as all nodes lose the API at
// the same moment, and each attempt lists all of them.
func (r *Reconciler) repeat(ctx context.Context, what string, f func() error) {
	const longest = 10 * time.Second
	pauses := backoff.ExponentialBackOff{InitialInterval: time.Second, Multiplier: 1.5, RandomizationFactor: backoff.DefaultRandomizationFactor, MaxInterval: longest}
	last := ""
	for ctx.Err() == nil {
		begun := time.Now()
		if err := f(); err != nil && ctx.Err() == nil && err.Error() != last {
			last = err.Error()
			r.Logf("%s: %v; trying again", what, err)
		}
		if time.Since(begun) > 6*longest { // longer than a request that fails
			pauses.Reset()
		}
		poll.Sleep(ctx, pauses.NextBackOff())
	}
}

// Once compares everything and repairs what is wrong. An error in one part does
// not stop the others.
func (r *Reconciler) Once(ctx context.Context) {
	if r.direct == nil {
		r.direct = map[netip.Addr]bool{}
	}
	failures := map[string]string{}
	for _, p := range r.parts() {
		limited, cancel := context.WithTimeout(ctx, 30*time.Second)
		repaired, err := p.run(limited)
		cancel()
		for _, what := range repaired {
			if r.countReverts(p.name, what) < maxReverts {
				r.Logf("repaired: %s", what)
			}
			r.report.repaired(p.name, what, r.Host.Now())
		}
		if err = errors.Join(err, r.conflictsOf(p.name)); err == nil {
			continue
		}
		if ctx.Err() != nil {
			return
		}
		failures[p.name] = err.Error()
		if r.failures[p.name] != failures[p.name] {
			r.Logf("%s: %v", p.name, err)
		}
	}
	r.failures = failures
	r.report.Errors = failures
	r.report.Checked = r.Host.Now()
	if err := r.report.write(r.Host); err != nil {
		r.Logf("write %s: %v", ReportPath, err)
	}
}

// each runs f for every item and collects what it repaired.
func each[T any](items []T, f func(T) (repaired string, err error)) ([]string, error) {
	var all []string
	var errs []error
	for _, item := range items {
		repaired, err := f(item)
		if err != nil {
			errs = append(errs, err)
		} else if repaired != "" {
			all = append(all, repaired)
		}
	}
	return all, errors.Join(errs...)
}

// done converts the result of a repair to what each expects.
func done(err error, format string, args ...any) (string, error) {
	what := fmt.Sprintf(format, args...)
	if err != nil {
		return "", fmt.Errorf("%s: %w", what, err)
	}
	return what, nil
}
