// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/proxier"
	"github.com/muster-project/muster/internal/poll"
)

// System is the kernel of this host, in the network namespace of this process.
type System struct {
	// IPVS reads and changes virtual servers. It must not be used concurrently.
	IPVS proxier.Kernel
	// Foreign reports virtual servers of other programs that look like
	// kube-proxy's; it may be nil.
	Foreign func(proxier.Frontend) bool
	// KeepDevice keeps kube-ipvs0 without addresses.
	KeepDevice bool
	// Forwards reports whether a FORWARD chain with the policy drop accepts
	// Services without kube-proxy's chain.
	Forwards bool
}

// Find lists what kube-proxy left. It changes nothing. The successor's table must
// exist, because it identifies the successor's virtual servers.
func (h System) Find(ctx context.Context) (Remains, error) {
	var r Remains
	if err := ctx.Err(); err != nil {
		return r, err
	}
	if err := errors.Join(findNFT(&r, h.Forwards), findLegacy(ctx, &r), findDevice(&r)); err != nil {
		return r, fmt.Errorf("find what kube-proxy left: %w", err)
	}
	if err := h.findSetsAndServers(ctx, &r); err != nil {
		return r, fmt.Errorf("find what kube-proxy left: %w", err)
	}
	return r, nil
}

func (h System) findSetsAndServers(ctx context.Context, r *Remains) error {
	n, err := dialNFNL()
	if err != nil {
		return err
	}
	defer n.Close()
	if r.Sets, err = n.sets(); err != nil {
		return err
	}
	// A chain that stays may use the counters.
	if len(r.Needed) == 0 {
		if r.Counters, err = n.counters(); err != nil {
			return err
		}
	}
	ports, err := n.nodePorts(r.Sets)
	if err != nil {
		return err
	}
	if len(r.Addresses)+len(ports) == 0 {
		return nil // kube-proxy's virtual servers could not be identified
	}
	all, err := addressesOf(nil)
	if err != nil {
		return err
	}
	return findServers(ctx, h.IPVS, r, evidence{device: setOf(r.Addresses), host: setOf(all), nodePorts: ports, keep: h.Foreign})
}

// Clear removes what Find returned, as far as possible now. Virtual servers with
// connections stay until these have ended, unless now is set; so do the ipsets
// that identify them, and the addresses that they or sockets use. Clear can be
// repeated with a new result of Find.
func (h System) Clear(ctx context.Context, r Remains, now bool) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := errors.Join(clearNFT(r), clearLegacy(ctx, r)); err != nil {
		return err
	}
	if p := retire(r.Servers, now); p.Len() > 0 {
		if err := h.IPVS.Apply(ctx, p); err != nil && !goneAlready(err) {
			return fmt.Errorf("retire kube-proxy's virtual servers: %w", err)
		}
	}
	wait := map[netip.Addr]struct{}{}
	if !now {
		wait = r.inUse()
	}
	if r.Device {
		if err := clearDevice(func(a netip.Addr) bool { _, used := wait[a]; return used }, h.KeepDevice); err != nil {
			return err
		}
	}
	if !now && slices.ContainsFunc(r.Servers, func(s Server) bool { return s.Connections > 0 }) {
		return nil
	}
	return clearSets(ctx, r)
}

// inUse returns the addresses of kube-ipvs0 that must stay for now.
func (r Remains) inUse() map[netip.Addr]struct{} {
	used := setOf(r.Bound)
	for _, s := range r.Servers {
		if s.Connections > 0 {
			used[s.Frontend.Addr.Addr()] = struct{}{}
		}
	}
	return used
}

// goneAlready reports whether all refused changes were deletions of objects that
// no longer exist.
func goneAlready(err error) bool {
	var refused *proxier.ChangeError
	return errors.As(err, &refused) && (errors.Is(err, unix.ESRCH) || errors.Is(err, unix.ENOENT))
}

// releaseWithin limits the wait for deleted rules, which the kernel frees in the
// background.
const releaseWithin = 10 * time.Second

// clearSets destroys ipsets and counters. Deleted rules refer to them for a
// moment.
func clearSets(ctx context.Context, r Remains) error {
	if len(r.Sets)+len(r.Counters) == 0 {
		return nil
	}
	n, err := dialNFNL()
	if err != nil {
		return err
	}
	defer n.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, releaseWithin,
		fmt.Errorf("rules still use them, %s after kube-proxy's are gone: look with `iptables-save | grep KUBE-`", releaseWithin))
	defer cancel()
	for {
		var errs []error
		for _, s := range r.Sets {
			errs = append(errs, n.destroy(s))
		}
		for _, c := range r.Counters {
			errs = append(errs, n.dropCounter(c))
		}
		err := errors.Join(errs...)
		if err == nil {
			return nil
		}
		if !poll.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		}
	}
}
