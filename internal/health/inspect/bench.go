// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
)

// Bench is how fast the network between two nodes is; it is what `muster bench network -o json` prints.
type Bench struct {
	Schema  string `json:"schema"`
	Cluster string `json:"cluster"`
	From    string `json:"from"` // the node of the clients
	To      string `json:"to"`   // the node of the servers
	// CNI is the network of the test pods, as a value of network.cni. Backend and Proxy are those of the
	// inventory file.
	CNI     string      `json:"cni"`
	Backend string      `json:"backend,omitempty"`
	Proxy   string      `json:"proxy"`
	Seconds float64     `json:"seconds"` // for which each value was measured
	Paths   []BenchPath `json:"paths"`
}

// BenchPath is how fast one path is.
type BenchPath struct {
	Path string `json:"path"`
	connectivity.Speed
}

// measuring are hosts that measure the network.
type measuring interface {
	ServeHost(ctx context.Context, host string, at netip.Addr) error
	Measure(ctx context.Context, host string, reserved connectivity.Reservation, loads []connectivity.Load, each time.Duration) ([]connectivity.Speed, error)
}

// benched are the hosts between which the network is measured; *hostconn.Pool is one.
type benched interface {
	connected
	measuring
}

// BenchNetwork measures the network between two nodes.
func BenchNetwork(ctx context.Context, inv inventory.Inventory, hosts benched, nodes []string, each time.Duration, underlay bool) (Bench, error) {
	from, to, err := ends(phases.Cluster{Inventory: inv}.Nodes(), nodes)
	if err != nil {
		return Bench{}, err
	}
	b := bench{network: newNetwork(inv, hosts), measuring: hosts, from: from, to: to}
	if underlay {
		const pods = 3 // the server, and a client on each node
		if err := b.reserve(ctx, pods); err != nil {
			return Bench{}, errors.Join(err, b.end(ctx))
		}
	}
	paths, err := b.paths(ctx)
	for i := 0; err == nil && i < len(paths); i++ {
		err = b.measure(ctx, paths[i], each)
	}
	err = errors.Join(err, b.end(ctx, to.Name))
	if ctx.Err() != nil {
		return Bench{}, context.Cause(ctx)
	}
	return Bench{
		Schema: "muster/bench-network/v1", Cluster: inv.Cluster, From: from.Name, To: to.Name,
		CNI: b.cni(), Backend: inv.Network.Backend, Proxy: inv.Network.Proxy, Seconds: each.Seconds(), Paths: b.results,
	}, err
}

// ends returns the nodes of the clients and of the servers.
func ends(nodes []inventory.Host, names []string) (from, to inventory.Host, err error) {
	if len(names) == 0 {
		workers := slices.DeleteFunc(slices.Clone(nodes), func(h inventory.Host) bool { return h.Has(inventory.ControlPlane) })
		if len(workers) > 1 {
			nodes = workers
		}
		return nodes[0], nodes[min(1, len(nodes)-1)], nil
	}
	found := make([]inventory.Host, 2)
	for i := range found {
		at := slices.IndexFunc(nodes, func(h inventory.Host) bool { return h.Name == names[i] })
		if at < 0 {
			return from, to, fmt.Errorf("%s: the network cannot be measured on this host, because it runs no pods", names[i])
		}
		found[i] = nodes[at]
	}
	return found[0], found[1], nil
}

// bench is a measurement.
type bench struct {
	*network
	measuring
	from, to inventory.Host
	results  []BenchPath
}

// pathLoad is a path with the node of its client.
type pathLoad struct {
	name string
	on   string
	connectivity.Load
}

// paths starts the servers, and returns the paths to them by their clients' nodes.
func (b *bench) paths(ctx context.Context) ([][]pathLoad, error) {
	server := b.StartPod(ctx, b.to.Name)
	if server.Finding != nil {
		return nil, fmt.Errorf("%s: %s; next: %s", b.to.Name, server.Finding.Says, server.Finding.Remedy)
	}
	service, err := b.service(ctx, server.Addresses, false)
	if err != nil {
		return nil, err
	}
	headless, err := b.service(ctx, server.Addresses, true)
	if err != nil {
		return nil, err
	}
	dns, err := b.cluster.ServiceIP(phases.DNSIndex)
	if err != nil {
		return nil, err
	}
	toPod := load(server.Addresses[0], connectivity.EchoPort, connectivity.DiscardPort)
	toPod.FromPod = true
	toService := load(service.Addresses[0], connectivity.EchoPort, connectivity.DiscardPort)
	toService.FromPod = true
	byName := toPod
	byName.Name, byName.DNS = fmt.Sprintf("%s.kube-system.svc.%s.", headless.Name, b.cluster.Network.Domain), netip.AddrPortFrom(dns[0], 53)
	nodePort := load(b.to.Address, service.NodePort, service.DiscardNodePort)
	from, to := b.from.Name, b.to.Name
	across := []pathLoad{{"pod to ClusterIP", from, toService}, {"pod to headless Service", from, byName}, {"host to NodePort", from, nodePort}}
	within := []pathLoad{{"pod to pod on one node", to, toPod}}
	if from == to {
		return [][]pathLoad{append(within, across...)}, nil
	}
	if err := b.ServeHost(ctx, to, b.to.Address); err != nil {
		return nil, fmt.Errorf("%s: %w", to, err)
	}
	toHost := load(b.to.Address, connectivity.EchoPort, connectivity.DiscardPort)
	return [][]pathLoad{append([]pathLoad{{"host to host", from, toHost}, {"pod to pod", from, toPod}}, across...), within}, nil
}

func load(to netip.Addr, echo, discard uint16) connectivity.Load {
	return connectivity.Load{Echo: netip.AddrPortFrom(to, echo), Discard: netip.AddrPortFrom(to, discard)}
}

// service creates a Service for the server's pod.
func (b *bench) service(ctx context.Context, endpoints []netip.Addr, headless bool) (connectivity.Service, error) {
	s, err := b.startService(ctx, endpoints, headless)
	if err != nil {
		return s, fmt.Errorf("create a test Service: %w", err)
	}
	return s, nil
}

// measure measures paths whose clients are on the same node, one after another.
func (b *bench) measure(ctx context.Context, paths []pathLoad, each time.Duration) error {
	var loads []connectivity.Load
	for _, p := range paths {
		loads = append(loads, p.Load)
	}
	limit := query.PodTimeout + time.Duration(len(loads))*(connectivity.ValuesMeasured*each+tryPathTime)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no answer within %s", limit))
	defer cancel()
	speeds, err := b.Measure(ctx, paths[0].on, b.reservation(), loads, each)
	if err == nil && len(speeds) != len(loads) {
		err = errors.New("its muster-node returned no valid measurement")
	}
	if err != nil {
		return fmt.Errorf("%s: %w", paths[0].on, err)
	}
	for i, p := range paths {
		b.results = append(b.results, BenchPath{p.name, speeds[i]})
	}
	return nil
}

// tryPathTime is how long a node may take until a path answers, or to notice that it does not.
const tryPathTime = 30 * time.Second
