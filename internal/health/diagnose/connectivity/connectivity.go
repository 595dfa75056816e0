// SPDX-License-Identifier: Apache-2.0

// Package connectivity tests connections between all nodes of a cluster: of the hosts, of pods, to a
// Service, to NodePorts and to DNS. For that each node has a test pod (package internal/health/diagnose/pod), and
// these are the endpoints of a test Service. Both exist only meanwhile.
package connectivity

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/muster-project/muster/internal/health/diagnose"
)

// EveryPair is the largest number of nodes of which all pairs are tested, unless the caller wants
// another number of peers.
const EveryPair = 50

// peersTried is how many others each node of a larger cluster tries. As many try it.
const peersTried = 20

// Hosts are the hosts of the nodes.
type Hosts interface {
	// StartPod starts the test pod of a node.
	StartPod(ctx context.Context, node string) Pod
	// StartService creates a Service with these endpoints.
	StartService(ctx context.Context, endpoints []netip.Addr) (Service, error)
	// Try makes attempts at the same time, and returns their results in the same order.
	Try(ctx context.Context, node string, attempts []Attempt) ([]Result, error)
	// End deletes the node's test pod, and the Service if that was created there.
	End(ctx context.Context, node string) error
}

// Cluster is what is tested.
type Cluster struct {
	Nodes []Node
	DNS   netip.AddrPort // the cluster's
	Name  string         // to look up there, with the final dot
	// Peers is how many others each node tries; 0 is all in clusters of up to EveryPair nodes.
	Peers int
}

// Node is a node with the addresses of its host.
type Node struct {
	Name      string
	Addresses []netip.Addr
}

// node is a node that tests.
type node struct {
	Node
	pod    Pod
	trials []*trial
	err    error // why its results are missing
	left   error // why its test pod was not deleted
}

// trial is an Attempt with its result.
type trial struct {
	Attempt
	Result
	kind     kind
	from, to int // nodes
}

type test struct {
	Cluster
	hosts     Hosts
	nodes     []*node
	service   Service
	noService error // why there is no test Service
}

// Test tests the connections, and returns when everything that it has created is deleted. If ctx ends
// before, the hosts do that when their connections to muster end.
func Test(ctx context.Context, c Cluster, hosts Hosts) (Report, error) {
	t := &test{Cluster: c, hosts: hosts}
	for _, n := range c.Nodes {
		t.nodes = append(t.nodes, &node{Node: n})
	}
	t.each(func(_ int, n *node) { n.pod = hosts.StartPod(ctx, n.Name) })
	t.try(ctx, t.direct)
	if endpoints := t.endpoints(); len(endpoints) > 0 {
		t.service, t.noService = hosts.StartService(ctx, endpoints)
		t.try(ctx, t.served)
	}
	t.each(func(_ int, n *node) {
		if !n.pod.Absent {
			n.left = hosts.End(ctx, n.Name)
		}
	})
	if ctx.Err() != nil {
		return Report{}, context.Cause(ctx)
	}
	return t.report(), nil
}

func (t *test) each(do func(i int, n *node)) {
	var all sync.WaitGroup
	for i, n := range t.nodes {
		all.Go(func() { do(i, n) })
	}
	all.Wait()
}

// try has every node try what plan returns for it.
func (t *test) try(ctx context.Context, plan func(i int) []*trial) {
	t.each(func(i int, n *node) {
		if n.pod.Absent || n.err != nil {
			return
		}
		trials := plan(i)
		attempts := make([]Attempt, len(trials))
		for k, a := range trials {
			attempts[k] = a.Attempt
		}
		results, err := t.hosts.Try(ctx, n.Name, attempts)
		if err == nil && len(results) != len(attempts) {
			err = errors.New("its muster-node returned an unexpected answer")
		}
		if n.err = err; err != nil {
			return
		}
		for k, a := range trials {
			a.Result = results[k]
		}
		n.trials = append(n.trials, trials...)
	})
}

// peers returns the nodes that one tries. In a large cluster they are spread over all: neighbours
// in the inventory are often neighbours in a rack.
func (t *test) peers(i int) []int {
	others, count := len(t.nodes)-1, t.Peers
	if count == 0 && others >= EveryPair {
		count = peersTried
	}
	if count == 0 || count > others {
		count = others
	}
	var all []int
	for k := range count {
		peer := (i + 1 + k*others/count) % len(t.nodes)
		if !t.nodes[peer].pod.Absent {
			all = append(all, peer)
		}
	}
	return all
}

// direct returns what a node tries without the test Service.
func (t *test) direct(i int) []*trial {
	var all []*trial
	mine := t.nodes[i].pod.Addresses
	for _, p := range t.peers(i) {
		for _, a := range t.nodes[p].Addresses {
			all = append(all, &trial{kind: toHost, from: i, to: p, Attempt: Attempt{Way: Ping, To: netip.AddrPortFrom(a, kubeletPort)}})
		}
		for _, a := range t.nodes[p].pod.Addresses {
			if len(mine) == 0 {
				break
			}
			at := netip.AddrPortFrom(a, EchoPort)
			all = append(all, &trial{kind: toPod, from: i, to: p, Attempt: Attempt{Way: Echo, FromPod: true, To: at}},
				&trial{kind: packets, from: i, to: p, Attempt: Attempt{Way: Size, FromPod: true, To: at}})
		}
	}
	if len(mine) > 0 {
		all = append(all, &trial{kind: names, from: i, to: i, Attempt: Attempt{Way: Name, FromPod: true, To: t.DNS, Name: t.Name}})
	}
	return all
}

// kubeletPort is open on every node. A firewall may let only control planes connect to it.
const kubeletPort = 10250

// served returns what a node tries with the test Service.
func (t *test) served(i int) []*trial {
	var all []*trial
	if t.noService != nil {
		return nil
	}
	for _, a := range t.service.Addresses {
		if len(t.nodes[i].pod.Addresses) > 0 {
			all = append(all, &trial{kind: toService, from: i, to: i, Attempt: Attempt{Way: Echo, FromPod: true, To: netip.AddrPortFrom(a, EchoPort)}})
		}
		for _, p := range t.peers(i) {
			for _, host := range t.nodes[p].Addresses {
				if host.Is4() == a.Is4() {
					all = append(all, &trial{kind: toNodePort, from: i, to: p, Attempt: Attempt{Way: Echo, To: netip.AddrPortFrom(host, t.service.NodePort)}})
				}
			}
		}
	}
	return all
}

// mostEndpoints is how many pods the test Service has.
const mostEndpoints = 3

// endpoints returns the addresses of the pods that others reach best, so that a failed connection
// to the Service has another reason.
func (t *test) endpoints() []netip.Addr {
	failed := make([]int, len(t.nodes))
	var with []int
	for i, n := range t.nodes {
		for _, a := range n.trials {
			if a.kind == toPod && !a.works() {
				failed[a.from]++
				failed[a.to]++
			}
		}
		if len(n.pod.Addresses) > 0 && n.err == nil {
			with = append(with, i)
		}
	}
	slices.SortStableFunc(with, func(a, b int) int { return failed[a] - failed[b] })
	var all []netip.Addr
	for _, i := range with[:min(len(with), mostEndpoints)] {
		all = append(all, t.nodes[i].pod.Addresses...)
	}
	return all
}

// untested returns why a node has not tested everything, or nil.
func (n *node) untested() *diagnose.Finding {
	switch {
	case n.pod.Finding != nil:
		return n.pod.Finding
	case n.err != nil:
		return diagnose.Start(fmt.Sprintf("this node's connections could not be tested: %v", n.err))
	case n.left != nil:
		return diagnose.Start(fmt.Sprintf("what the test has created could not be deleted, and ends with the connection: %v", n.left))
	}
	return nil
}
