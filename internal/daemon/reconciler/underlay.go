// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/daemon/underlay"
	"github.com/muster-project/muster/templates"
)

// Underlay makes addresses of pods reachable in the network of the machines (package underlay,
// Uplink).
type Underlay interface {
	// Served returns the addresses that are reachable, and with false those that are in part.
	Served() (map[netip.Addr]bool, error)
	Serve(a netip.Addr) error
	Release(all ...netip.Addr) error
}

// underlay repairs what the plugin muster-underlay has configured on the host, and removes what is
// left of pods whose end it could not handle: another host's pod may get the address.
func (r *Reconciler) underlay(ctx context.Context) ([]string, error) {
	pods, podsErr := r.attachments()
	// A measurement may take longer than orphanAge.
	testPods, testErr := r.attachmentsIn(templates.TestPodsDir + "/*/results")
	pods, podsErr = append(pods, testPods...), errors.Join(podsErr, testErr)
	served, err := r.Underlay.Served()
	if err != nil {
		return nil, err
	}
	has, err := r.inUnderlay(pods)
	if err != nil {
		return nil, err
	}
	released, passedErr := r.releasePassed(ctx, served, has)
	repaired, err := each(slices.SortedFunc(maps.Keys(has), netip.Addr.Compare), func(a netip.Addr) (string, error) {
		if served[a] {
			return "", nil
		}
		err := r.Underlay.Serve(a)
		if connected, linkErr := r.connected(has[a]); linkErr == nil && !connected {
			return "", r.Underlay.Release(a) // the pod has just ended
		}
		return done(err, "make %s, the address of %s, reachable", a, has[a].name())
	})
	if podsErr == nil { // otherwise any address may be that of a pod
		podsErr = r.removeStrays(served, has)
	}
	return append(released, repaired...), errors.Join(err, passedErr, podsErr)
}

// inUnderlay returns the addresses of pods that are in no pod network. The plugin deletes the link of
// a pod before it releases the addresses.
func (r *Reconciler) inUnderlay(pods []attachment) (map[netip.Addr]attachment, error) {
	has := map[netip.Addr]attachment{}
	for _, p := range pods {
		connected, err := r.connected(p)
		if err != nil {
			return nil, err
		}
		for _, a := range p.addresses {
			if connected && !inside(r.Config.Networks, a) {
				has[a] = p
			}
		}
	}
	return has, nil
}

func (r *Reconciler) connected(a attachment) (bool, error) {
	link, err := r.Kernel.Link(a.hostLink())
	return link.Kind != "", err
}

// releasePassed releases addresses of this host's pods that other pods have now, and removes them
// from has. If a host was cut off from the cluster, its pods may have been replaced, and run here
// until the kubelet has ended them. So it reads the addresses after each interruption.
func (r *Reconciler) releasePassed(ctx context.Context, served map[netip.Addr]bool, has map[netip.Addr]attachment) ([]string, error) {
	var unread error
	if lists := r.peers.received(); lists != r.asked && len(has) > 0 {
		if unread = r.readPassed(ctx, has); unread == nil {
			r.asked = lists
		}
	}
	released, err := each(slices.Collect(maps.Keys(r.passed)), func(a netip.Addr) (string, error) {
		p, exists := has[a]
		if !exists || p.ContainerID != r.passed[a] {
			return "", nil
		}
		delete(has, a)
		if _, serves := served[a]; !serves {
			return "", nil
		}
		delete(served, a)
		return done(r.Underlay.Release(a), "release %s, which %s has no longer", a, p.name())
	})
	return released, errors.Join(unread, err)
}

// readPassed compares the addresses with those in the API. Repairs wait for it at most a second.
func (r *Reconciler) readPassed(ctx context.Context, has map[netip.Addr]attachment) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	uids := map[string]bool{}
	for _, p := range has {
		uids[p.arg("UID")] = true
	}
	assigned, err := underlay.Assigned(ctx, r.API, r.As, slices.Collect(maps.Keys(uids))...)
	if err != nil {
		return err
	}
	r.passed = map[netip.Addr]string{}
	for a, p := range has {
		if !slices.Contains(assigned[p.arg("UID")], a) {
			r.passed[a] = p.ContainerID
		}
	}
	return nil
}

// removeStrays releases addresses that no pod has for some time: the runtime creates the file of a
// pod after the plugin has made its address reachable.
func (r *Reconciler) removeStrays(served map[netip.Addr]bool, has map[netip.Addr]attachment) error {
	strays := map[netip.Addr]time.Time{}
	var errs []error
	for a := range served {
		if _, used := has[a]; used {
			continue
		}
		since, known := r.strays[a]
		if !known {
			since = r.Host.Now()
		}
		strays[a] = since
		if r.Host.Now().Sub(since) >= orphanAge {
			errs = append(errs, r.Underlay.Release(a))
		}
	}
	r.strays = strays
	return errors.Join(errs...)
}
