// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/templates"
)

// tunnels are flannel's devices by backend, for IPv4 and IPv6. Those of vxlan have the number of
// the network in their names, which is 1.
var tunnels = map[string][2]string{vxlan: {"flannel.1", "flannel-v6.1"}, wireguard: {"flannel-wg", "flannel-wg-v6"}}

// tunnel returns the device for a family, or "" if the backend has none.
func tunnel(backend string, v4 bool) string {
	if v4 {
		return tunnels[backend][0]
	}
	return tunnels[backend][1]
}

// restartAfter is how long a device of flannel may be missing before flannel is
// restarted. In most cases flannel recreates it itself, within seconds.
const restartAfter = 4 * Every

// routes repairs what flannel configures once for each other host: with vxlan
// (pkg/backend/vxlan/vxlan_network.go, handleSubnetEvents) a route through the
// host itself if it is on the same network, otherwise one through the tunnel with
// two entries that hold the address of the other end; with host-gw always the
// former; and with wireguard one route to the tunnel for the pods of all hosts.
// backends.go has what applies while hosts change from one to another.
func (r *Reconciler) routes(ctx context.Context) ([]string, error) {
	peers, heard := r.peers.all()
	if !heard {
		return nil, nil
	}
	have, err := r.Kernel.Routes(r.Config.Networks)
	if err != nil {
		return nil, err
	}
	k := known{routes: map[netip.Prefix][]Route{}, entries: map[string]map[Neighbour]bool{}}
	for _, h := range have {
		k.routes[h.To] = append(k.routes[h.To], h)
	}
	refused, refusedErr := r.refuse(peers, k)
	ends, err := r.ends(peers)
	var missing missingError
	if errors.As(err, &missing) {
		restarted, err := r.device(ctx, missing)
		return append(refused, restarted...), errors.Join(refusedErr, err)
	}
	if err != nil {
		return append(refused, ends...), errors.Join(refusedErr, err)
	}
	r.absent = time.Time{}
	repaired, err := r.toPeers(peers, k)
	return slices.Concat(refused, ends, repaired), errors.Join(refusedErr, err, r.removeTunnels(peers))
}

// toPeers repairs the routes to other hosts' pods.
func (r *Reconciler) toPeers(peers []peer, k known) ([]string, error) {
	wanted, own := map[netip.Prefix]Route{}, r.backend(peers)
	repaired, err := each(peers, func(p peer) (string, error) {
		if r.isOwn(p) {
			return r.encrypted(p, k)
		}
		if p.Backend != own || own == wireguard {
			return r.mixed(p, own, k, wanted)
		}
		route, err := r.route(p)
		if err != nil {
			// Without its own link a host cannot decide. The previous route
			// stays.
			if old, ok := r.wanted[p.Subnet]; ok {
				wanted[p.Subnet] = old
			}
			return "", fmt.Errorf("find the route to %s (%s): %w", p.Node, p.Host, err)
		}
		wanted[p.Subnet] = route
		return r.keep(p, route, k)
	})
	err = errors.Join(err, r.forget(wanted, k))
	r.wanted = wanted
	return repaired, err
}

// known is the state of the kernel.
type known struct {
	routes  map[netip.Prefix][]Route
	entries map[string]map[Neighbour]bool // by link
}

func (k known) has(r Route) bool { return slices.ContainsFunc(k.routes[r.To], r.same) }

func (k known) neighbours(kernel Kernel, link string) (map[Neighbour]bool, error) {
	if k.entries[link] != nil {
		return k.entries[link], nil
	}
	list, err := kernel.Neighbours(link)
	if err != nil {
		return nil, err
	}
	k.entries[link] = map[Neighbour]bool{}
	for _, n := range list {
		k.entries[link][n] = true
	}
	return k.entries[link], nil
}

// missingError is the name of a device of flannel's that does not exist.
type missingError string

func (m missingError) Error() string { return string(m) + " does not exist; flanneld creates it" }

// ends repairs this host's end of each tunnel.
func (r *Reconciler) ends(peers []peer) ([]string, error) {
	return each(peers, func(p peer) (string, error) {
		name := tunnel(p.Backend, p.Subnet.Addr().Is4())
		if !r.isOwn(p) || name == "" {
			return "", nil
		}
		link, err := r.Kernel.Link(name)
		if err != nil {
			return "", err
		}
		if link.Kind == "" {
			return "", missingError(name)
		}
		address := netip.PrefixFrom(p.Subnet.Addr(), p.Subnet.Addr().BitLen())
		overdue := r.addressOverdue(name, slices.Contains(link.Addresses, address))
		if link.Up && !overdue {
			return "", nil
		}
		if overdue {
			err = r.Kernel.AddAddress(name, address)
		}
		if !link.Up {
			err = errors.Join(err, r.Kernel.SetUp(name))
		}
		return done(err, "set %s up with the address %s", name, address)
	})
}

// addressOverdue reports whether a device of flannel's has had no address for
// longer than flanneld needs to add it. flanneld exits if the address is there
// before it does so.
func (r *Reconciler) addressOverdue(name string, has bool) bool {
	if has {
		delete(r.bare, name)
		return false
	}
	since, known := r.bare[name]
	if !known {
		if r.bare == nil {
			r.bare = map[string]time.Time{}
		}
		r.bare[name] = r.Host.Now()
	}
	return known && r.Host.Now().Sub(since) >= Every
}

// device restarts flannel if it does not recreate its device by itself.
func (r *Reconciler) device(ctx context.Context, missing missingError) ([]string, error) {
	if r.absent.IsZero() {
		r.absent = time.Now()
	}
	if time.Since(r.absent) < restartAfter {
		return nil, missing
	}
	defer func() { r.absent = time.Now() }()
	if r.flannelStarts(ctx) {
		return nil, missing
	}
	what, err := done(r.RestartFlannel(ctx), "restart flanneld, as %s was missing", string(missing))
	if err != nil {
		return nil, err
	}
	return []string{what}, nil
}

// flannelStarts reports whether systemd waits for flanneld to become ready. That takes long with
// a busy API server, and a restart would begin it again.
func (r *Reconciler) flannelStarts(ctx context.Context) bool {
	if r.Host.Units == nil {
		return false
	}
	state, err := r.Host.Units.State(ctx, templates.FlanneldService)
	return err == nil && strings.HasPrefix(state.Sub, "start")
}

func (r *Reconciler) route(p peer) (Route, error) {
	direct, err := r.reaches(p)
	if err != nil || direct || p.Backend == hostGW {
		return Route{To: p.Subnet, Via: p.Host}, err
	}
	return Route{To: p.Subnet, Via: p.Subnet.Addr(), Link: tunnel(vxlan, p.Subnet.Addr().Is4())}, nil
}

// reaches reports whether pods of the host can be reached without a tunnel.
func (r *Reconciler) reaches(p peer) (bool, error) {
	if r.Config.AlwaysEncapsulate {
		return false, nil
	}
	direct, known := r.direct[p.Host]
	if !known {
		var err error
		if direct, err = r.Kernel.Direct(p.Host); err != nil {
			return false, err
		}
		r.direct[p.Host] = direct
	}
	return direct, nil
}

// keep repairs the route to one peer. It sets the route last: without the
// entries, the kernel would query the network for them.
func (r *Reconciler) keep(p peer, route Route, k known) (string, error) {
	changed := false
	if route.Link != "" {
		entries, err := k.neighbours(r.Kernel, route.Link)
		if err != nil {
			return "", err
		}
		for _, n := range []Neighbour{
			{Link: route.Link, Addr: route.Via, MAC: p.MAC},
			{Link: route.Link, Addr: p.Host, MAC: p.MAC, Tunnel: true},
		} {
			if entries[n] {
				continue
			}
			changed = true
			if err := r.Kernel.SetNeighbour(n); err != nil {
				return "", fmt.Errorf("set the neighbour entries of %s: %w", p.Node, err)
			}
		}
	}
	if !k.has(route) {
		changed = true
		if err := r.Kernel.SetRoute(route); err != nil {
			return "", fmt.Errorf("route the pods of %s: %w", p.Node, err)
		}
	}
	if !changed {
		return "", nil
	}
	return fmt.Sprintf("the route to the pods of %s, %s via %s", p.Node, route.To, route.Via), nil
}

// forget deletes routes to nodes that have left the cluster. flannel deletes them
// too, but a repair may just have restored one.
func (r *Reconciler) forget(wanted map[netip.Prefix]Route, k known) error {
	var errs []error
	for to, old := range r.wanted {
		if _, stays := wanted[to]; !stays && k.has(old) {
			errs = append(errs, r.Kernel.DeleteRoute(old))
		}
	}
	return errors.Join(errs...)
}
