// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// The hosts of a cluster change from one backend of flannel to another in turn, which takes as long
// as their number requires. flannel ignores hosts with another backend. So the reconciler keeps the
// routes between hosts that differ: those through the host itself, where that is possible, and the
// former tunnel, whose device stays until no host uses it.

// unusedFor is how long no host may use a backend before its devices are deleted. flanneld creates
// its device a moment before it announces the backend.
const unusedFor = time.Minute

// backend returns the backend that flannel uses on this host.
func (r *Reconciler) backend(peers []peer) string {
	if i := slices.IndexFunc(peers, r.isOwn); i >= 0 {
		return peers[i].Backend
	}
	return vxlan
}

func (r *Reconciler) isOwn(p peer) bool { return p.Node == r.Config.Node }

// mixed repairs the route to a host with another backend. To hosts with wireguard, as this one,
// there is none: that of the whole network leads to the tunnel, and former ones would lead past it.
func (r *Reconciler) mixed(p peer, own string, k known, wanted map[netip.Prefix]Route) (string, error) {
	if p.Backend == own {
		for _, old := range k.routes[p.Subnet] {
			if old.Link != tunnel(wireguard, p.Subnet.Addr().Is4()) {
				return done(r.Kernel.DeleteRoute(old), "remove the unencrypted route to the pods of %s", p.Node)
			}
		}
		return "", nil
	}
	direct, err := r.reaches(p)
	if err != nil {
		return "", fmt.Errorf("find the route to %s (%s): %w", p.Node, p.Host, err)
	}
	if direct {
		wanted[p.Subnet] = Route{To: p.Subnet, Via: p.Host}
		return r.keep(p, wanted[p.Subnet], k)
	}
	if old, ok := r.wanted[p.Subnet]; ok { // into a tunnel whose other end may still be there
		wanted[p.Subnet] = old
	}
	return "", nil
}

// podNetwork returns the network of all hosts' pods that has this host's subnet.
func (r *Reconciler) podNetwork(own peer) netip.Prefix {
	for _, n := range r.Config.Networks {
		if n.Contains(own.Subnet.Addr()) {
			return n
		}
	}
	return own.Subnet
}

// encrypted repairs the route by which packets to the pods of all other hosts are encrypted.
func (r *Reconciler) encrypted(own peer, k known) (string, error) {
	route := Route{To: r.podNetwork(own), Link: tunnel(wireguard, own.Subnet.Addr().Is4())}
	if own.Backend != wireguard || k.has(route) {
		return "", nil
	}
	return done(r.Kernel.SetRoute(route), "route %s to %s", route.To, route.Link)
}

// refuse repairs the route that refuses packets to other hosts' pods while the device of wireguard
// is missing, which flanneld deletes when it stops. Without this route they would leave for the
// default gateway, unencrypted.
func (r *Reconciler) refuse(peers []peer, k known) ([]string, error) {
	return each(peers, func(p peer) (string, error) {
		if !r.isOwn(p) {
			return "", nil
		}
		route := Route{To: r.podNetwork(p), Refused: true}
		switch has := k.has(route); {
		case p.Backend == wireguard && !has:
			return done(r.Kernel.SetRoute(route), "refuse packets to %s that cannot be encrypted", route.To)
		case p.Backend != wireguard && has:
			return done(r.Kernel.DeleteRoute(route), "accept unencrypted packets to %s", route.To)
		}
		return "", nil
	})
}

// removeTunnels deletes devices of backends that no host uses any more.
func (r *Reconciler) removeTunnels(peers []peer) error {
	if !slices.ContainsFunc(peers, r.isOwn) {
		return nil
	}
	var errs []error
	for _, backend := range []string{vxlan, wireguard} {
		if slices.ContainsFunc(peers, func(p peer) bool { return p.Backend == backend }) {
			delete(r.unused, backend)
			continue
		}
		since, known := r.unused[backend]
		if !known {
			if r.unused == nil {
				r.unused = map[string]time.Time{}
			}
			r.unused[backend] = r.Host.Now()
		}
		if !known || r.Host.Now().Sub(since) < unusedFor {
			continue
		}
		for _, name := range tunnels[backend] {
			link, err := r.Kernel.Link(name)
			if err == nil && link.Kind != "" {
				err = r.Kernel.DeleteLink(name)
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
