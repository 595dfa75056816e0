// SPDX-License-Identifier: Apache-2.0

package connectivity_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
)

const (
	clusterIP = "10.96.0.77"
	dns       = "10.96.0.10:53"
	nodePort  = 30123
)

// nodes are those of a cluster in memory, n-0 and so on, with a test pod each.
type nodes struct {
	names []string
	six   bool // also with IPv6
	// fails returns why an attempt fails, to is -1 if it is to no node.
	fails func(a connectivity.Attempt, from, to int) string
	mtu   func(from, to int) int
	noAPI error
	lost  string // the node that does not answer

	mu        sync.Mutex
	owner     map[netip.Addr]int
	started   map[string]bool // has a test pod now
	tried     map[int]int     // by how many connections from other pods
	endpoints []netip.Addr
}

func newNodes(count int) *nodes {
	n := &nodes{owner: map[netip.Addr]int{}, started: map[string]bool{}, tried: map[int]int{}}
	for i := range count {
		n.names = append(n.names, fmt.Sprintf("n-%d", i))
	}
	return n
}

// addresses are those of a host, or of its pod.
func (n *nodes) addresses(i int, four, six string) []netip.Addr {
	all := []netip.Addr{netip.MustParseAddr(fmt.Sprintf(four, i/250, i%250+1))}
	if n.six {
		all = append(all, netip.MustParseAddr(fmt.Sprintf(six, i+1)))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, a := range all {
		n.owner[a] = i
	}
	return all
}

func (n *nodes) index(name string) (i int) {
	_, _ = fmt.Sscanf(name, "n-%d", &i)
	return i
}

func (n *nodes) StartPod(_ context.Context, node string) connectivity.Pod {
	if node == n.lost {
		return connectivity.Pod{Absent: true, Pod: diagnose.Pod{Finding: diagnose.Unreachable(errors.New("no answer within 15s"))}}
	}
	pod := connectivity.Pod{Pod: diagnose.Pod{Addresses: n.addresses(n.index(node), "10.244.%d.%d", "2001:db8:1::%x")}}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.started[node] = true
	return pod
}

func (n *nodes) StartService(_ context.Context, endpoints []netip.Addr) (connectivity.Service, error) {
	n.endpoints = endpoints
	s := connectivity.Service{Addresses: []netip.Addr{netip.MustParseAddr(clusterIP)}, NodePort: nodePort}
	if n.six {
		s.Addresses = append(s.Addresses, netip.MustParseAddr("2001:db8:2::77"))
	}
	return s, n.noAPI
}

func (n *nodes) Try(_ context.Context, node string, attempts []connectivity.Attempt) ([]connectivity.Result, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	results := make([]connectivity.Result, len(attempts))
	for i, a := range attempts {
		to, known := n.owner[a.To.Addr()]
		if !known {
			to = -1
		} else if a.Way == connectivity.Echo && a.FromPod {
			n.tried[to]++
		}
		if n.fails != nil {
			results[i].Cause = n.fails(a, n.index(node), to)
		}
		if a.Way == connectivity.Size && results[i].Cause == "" {
			results[i].MTU, results[i].Full = 1450, 1450
			if n.mtu != nil {
				results[i].MTU = n.mtu(n.index(node), to)
			}
		}
	}
	return results, nil
}

func (n *nodes) End(_ context.Context, node string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.started, node)
	return nil
}

func (n *nodes) test(t *testing.T) connectivity.Report {
	t.Helper()
	c := connectivity.Cluster{DNS: netip.MustParseAddrPort(dns), Name: "kubernetes.default.svc.cluster.local."}
	for i, name := range n.names {
		c.Nodes = append(c.Nodes, connectivity.Node{Name: name, Addresses: n.addresses(i, "192.0.%d.%d", "2001:db8::%x")})
	}
	r, err := connectivity.Test(t.Context(), c, n)
	if err != nil {
		t.Fatal(err)
	}
	if len(n.started) > 0 {
		t.Errorf("test pods are left: %v", n.started)
	}
	return r
}

func TestAllWorks(t *testing.T) {
	n := newNodes(3)
	n.six = true
	r := n.test(t)
	if !r.Works || len(r.Failed) > 0 || len(r.Nodes) != 6 {
		t.Fatalf("%+v", r)
	}
	if got, want := fmt.Sprint(r.Nodes[:2]), "[{n-0 IPv4 {2 2} {2 2} 1450 {1 1} {2 2} {1 1}} {n-0 IPv6 {2 2} {2 2} 1450 {1 1} {2 2} {0 0}}]"; got != want {
		t.Errorf("n-0 has reached\n%s, want\n%s", got, want)
	}
}

const silent = "no answer"

// between fails in both directions.
func between(a, b int) func(from, to int) bool {
	return func(from, to int) bool { return from == a && to == b || from == b && to == a }
}

func TestFaults(t *testing.T) {
	isPod := func(a connectivity.Attempt) bool {
		return a.FromPod && a.Way != connectivity.Name && a.To.Addr().String() != clusterIP
	}
	for name, c := range map[string]struct {
		breaks func(n *nodes)
		want   string // FAULT NODES: text
	}{
		"pods of one node": {func(n *nodes) {
			n.fails = func(a connectivity.Attempt, from, to int) string {
				if a.FromPod && (from == 2 || to == 2) { // also its Services and DNS
					return silent
				}
				return ""
			}
		}, "pods-apart n-2: pods here and on 3 other nodes do not reach each other"},
		"two hosts": {func(n *nodes) {
			n.fails = func(_ connectivity.Attempt, from, to int) string {
				if between(1, 3)(from, to) {
					return silent
				}
				return ""
			}
		}, "hosts-apart n-1: this host and n-3 do not reach each other"},
		"a firewall that drops pings": {func(n *nodes) {
			n.fails = func(a connectivity.Attempt, _, _ int) string {
				if a.Way == connectivity.Ping {
					return silent
				}
				return ""
			}
		}, ""},
		"packets of full size": {func(n *nodes) {
			n.mtu = func(from, to int) int {
				if between(0, 1)(from, to) {
					return 1400
				}
				return 1450
			}
		}, "pods-mtu n-0: small packets arrive between pods here and on n-1, and full ones do not"},
		"a ClusterIP": {func(n *nodes) {
			n.fails = func(a connectivity.Attempt, from, _ int) string {
				if a.To.Addr().String() == clusterIP && from < 2 {
					return silent
				}
				return ""
			}
		}, "cluster-ip-fails n-0 n-1: pods do not reach a Service at its ClusterIP 10.96.0.77:7: no answer"},
		"a NodePort": {func(n *nodes) {
			n.fails = func(a connectivity.Attempt, _, to int) string {
				if a.To.Port() == nodePort && to == 3 {
					return silent
				}
				return ""
			}
		}, "node-port-fails n-3: NodePorts do not answer between this node and 3 other nodes"},
		"DNS": {func(n *nodes) {
			n.fails = func(a connectivity.Attempt, from, _ int) string {
				if a.Way == connectivity.Name && from == 1 {
					return silent
				}
				return ""
			}
		}, "pod-dns n-1: pods do not find kubernetes.default.svc.cluster.local. at 10.96.0.10:53: no answer"},
		"no API": {func(n *nodes) { n.noAPI = errors.New("cp-1: connection refused") },
			"api-checks : ClusterIPs and NodePorts were not tested, as the API server has created no Service: cp-1: connection refused"},
		"a host that is off": {func(n *nodes) { n.lost = "n-3" }, "host-unreachable n-3: muster cannot log in to this host: no answer within 15s"},
		"no pod reaches another": {func(n *nodes) {
			n.names = newNodes(12).names
			n.fails = func(a connectivity.Attempt, _, _ int) string {
				if isPod(a) {
					return silent
				}
				return ""
			}
		}, "pods-apart : pods: 132 of 132 connections between nodes fail"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNodes(4)
			c.breaks(n)
			r := n.test(t)
			var got []string
			for _, f := range r.Findings {
				got = append(got, fmt.Sprintf("%s %s: %s", string(f.Fault), strings.Join(f.Nodes, " "), f.Says))
				if f.Remedy == "" {
					t.Errorf("%s has no remedy", f.Fault)
				}
			}
			if text := strings.Join(got, "\n"); text != c.want || r.Works != (c.want == "") {
				t.Errorf("found\n%s\nwant\n%s", text, c.want)
			}
		})
	}
}

// The endpoints of the test Service are pods that others reach.
func TestEndpoints(t *testing.T) {
	n := newNodes(5)
	n.fails = func(a connectivity.Attempt, from, to int) string {
		if a.FromPod && (from == 0 || to == 0) {
			return silent
		}
		return ""
	}
	n.test(t)
	if got := fmt.Sprint(n.endpoints); got != "[10.244.0.2 10.244.0.3 10.244.0.4]" {
		t.Errorf("endpoints %s", got)
	}
}

// In a large cluster every node is tried, and one that is ill is named.
func TestThousandNodes(t *testing.T) {
	n := newNodes(1000)
	n.fails = func(a connectivity.Attempt, from, to int) string {
		if a.FromPod && (from == 500 || to == 500) {
			return silent
		}
		return ""
	}
	r := n.test(t)
	for i := range n.names {
		if n.tried[i] != 20 {
			t.Fatalf("%s was tried from %d nodes", n.names[i], n.tried[i])
		}
	}
	if len(r.Findings) != 1 || r.Findings[0].Nodes[0] != "n-500" || len(r.Findings[0].Evidence) != 6 {
		t.Errorf("found %+v", r.Findings)
	}
}

func TestInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := connectivity.Test(ctx, connectivity.Cluster{Nodes: []connectivity.Node{{Name: "n-0"}}}, newNodes(1)); !errors.Is(err, context.Canceled) {
		t.Errorf("after Ctrl-C: %v", err)
	}
}
