// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
)

// connected are the hosts between which connections are tested; *hostconn.Pool is one.
type connected interface {
	Reserve(ctx context.Context, host string, as kube.Credentials, ranges []inventory.AddressRange, pods int) ([]connectivity.Reservation, error)
	StartPod(ctx context.Context, host string, reserved connectivity.Reservation) (diagnose.Pod, error)
	CreateService(ctx context.Context, host string, as kube.Credentials, spec connectivity.ServiceSpec) (connectivity.Service, error)
	Try(ctx context.Context, host string, attempts []connectivity.Attempt) ([]connectivity.Result, error)
	EndPod(ctx context.Context, host string) error
}

// TestConnectivity tests connections between nodes.
func TestConnectivity(ctx context.Context, inv inventory.Inventory, hosts connected, nodes []string, peers int, underlay bool) (connectivity.Report, error) {
	cluster := phases.Cluster{Inventory: inv}
	dns, err := cluster.ServiceIP(phases.DNSIndex)
	if err != nil {
		return connectivity.Report{}, err
	}
	wanted := connectivity.Cluster{DNS: netip.AddrPortFrom(dns[0], 53), Name: "kubernetes.default.svc." + inv.Network.Domain + ".", Peers: peers}
	for _, h := range cluster.Nodes() {
		if len(nodes) == 0 || slices.Contains(nodes, h.Name) {
			wanted.Nodes = append(wanted.Nodes, connectivity.Node{Name: h.Name, Addresses: h.Addresses()})
		}
	}
	if len(wanted.Nodes) == 0 {
		return connectivity.Report{}, fmt.Errorf("%s: connections cannot be tested from this host, because it runs no pods", prose.ShortList(nodes))
	}
	n := newNetwork(inv, hosts)
	if underlay {
		if err := n.reserve(ctx, len(wanted.Nodes)); err != nil {
			return connectivity.Report{}, errors.Join(err, n.end(ctx))
		}
	}
	r, err := connectivity.Test(ctx, wanted, n)
	r.Cluster, r.CNI = inv.Cluster, n.cni()
	r.UnderlayUntested = r.CNI != inv.Network.CNI
	return r, errors.Join(err, n.end(ctx))
}

// network is connectivity.Hosts.
type network struct {
	cluster phases.Cluster
	hosts   connected
	// reserved has addresses for test pods; it is nil if they get those of the pod network.
	reserved chan connectivity.Reservation
	creators []string // the control planes that were asked to create something
	created  health.APIPods

	mu    sync.Mutex
	nodes map[netip.Addr]string // of the test pods
}

func newNetwork(inv inventory.Inventory, hosts connected) *network {
	return &network{cluster: phases.Cluster{Inventory: inv}, hosts: hosts, nodes: map[netip.Addr]string{}}
}

// reserve gives a number of test pods addresses of the machines' network.
func (n *network) reserve(ctx context.Context, pods int) error {
	if n.cluster.Network.CNI != inventory.UnderlayCNI {
		return fmt.Errorf("pods of this cluster have no addresses of the machines' network, as network.cni is %s: leave out --underlay", n.cluster.Network.CNI)
	}
	err := n.create(ctx, func(ctx context.Context, on string) error {
		all, err := n.hosts.Reserve(ctx, on, n.cluster.AsAdmin(), n.cluster.Network.Underlay.Addresses, pods)
		n.reserved = make(chan connectivity.Reservation, len(all))
		for _, one := range all {
			n.reserved <- one
		}
		close(n.reserved)
		return err
	})
	if err != nil {
		return fmt.Errorf("reserve addresses for test pods: %w", err)
	}
	return nil
}

// reservation returns that of the next test pod.
func (n *network) reservation() connectivity.Reservation {
	if n.reserved == nil {
		return ""
	}
	return <-n.reserved
}

// cni returns the network that test pods are in, as a value of network.cni.
func (n *network) cni() string {
	if n.cluster.Network.CNI == inventory.UnderlayCNI && n.reserved == nil {
		return inventory.Flannel
	}
	return n.cluster.Network.CNI
}

// create has the first control plane that answers create something, which it deletes at its End.
func (n *network) create(ctx context.Context, do func(ctx context.Context, on string) error) error {
	var errs []error
	for _, h := range n.cluster.WithRole(inventory.ControlPlane) {
		limited, cancel := context.WithTimeoutCause(ctx, query.Timeout, fmt.Errorf("no answer within %s", query.Timeout))
		err := do(limited, h.Name)
		cancel()
		var refused *protocol.RemoteError
		if err == nil || errors.As(err, &refused) {
			n.creators = append(n.creators, h.Name)
		}
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", h.Name, err))
	}
	return errors.Join(errs...)
}

// end deletes what control planes and other nodes have created. A node that does not answer does so when its
// connection ends.
func (n *network) end(ctx context.Context, others ...string) error {
	var errs []error
	hosts := slices.Concat(others, n.creators, n.created.Creators)
	slices.Sort(hosts)
	for _, name := range slices.Compact(hosts) {
		if err := n.End(ctx, name); err != nil && ctx.Err() == nil {
			errs = append(errs, fmt.Errorf("%s: delete what the test has created: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

// endTime is how long a host may take to delete what a test has created. It does so too when the
// connection ends.
const endTime = 30 * time.Second

// startTime is how long a node may take for its test pod. The pod requests no CPU time, so a busy node needs minutes.
const startTime = 3 * query.PodTimeout

// StartPod starts the test pod of a node.
func (n *network) StartPod(ctx context.Context, node string) connectivity.Pod {
	ctx, cancel := context.WithTimeoutCause(ctx, startTime, fmt.Errorf("no answer within %s", startTime))
	defer cancel()
	pod, err := n.created.Start(ctx, n.cluster, n.hosts, node, n.reservation())
	if err != nil {
		pod.Finding = cmp.Or(health.CannotTest(err), diagnose.Unreachable(err))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, a := range pod.Addresses {
		n.nodes[a] = node
	}
	return connectivity.Pod{Pod: pod, Absent: err != nil}
}

// StartService has the first control plane that answers create the Service.
func (n *network) StartService(ctx context.Context, endpoints []netip.Addr) (connectivity.Service, error) {
	return n.startService(ctx, endpoints, false)
}

func (n *network) startService(ctx context.Context, endpoints []netip.Addr, headless bool) (s connectivity.Service, err error) {
	err = n.create(ctx, func(ctx context.Context, on string) (err error) {
		s, err = n.hosts.CreateService(ctx, on, n.cluster.AsAdmin(), connectivity.ServiceSpec{Endpoints: endpoints, Nodes: n.nodes, Headless: headless})
		return err
	})
	return s, err
}

// Try makes attempts from a node.
func (n *network) Try(ctx context.Context, node string, attempts []connectivity.Attempt) ([]connectivity.Result, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, tryTime, fmt.Errorf("no answer within %s", tryTime))
	defer cancel()
	return n.hosts.Try(ctx, node, attempts)
}

// tryTime is how long a node may take for all its attempts. It makes 64 at the same time, each of
// which takes up to 15 s.
const tryTime = 5 * time.Minute

// End deletes what was created on a node.
func (n *network) End(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, endTime, fmt.Errorf("no answer within %s", endTime))
	defer cancel()
	return n.hosts.EndPod(ctx, node)
}
