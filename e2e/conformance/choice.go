// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// exclusion is a reason why specs do not run.
type exclusion struct {
	text   string // what their names contain
	reason string
}

// exclusions are the specs that cannot pass in the lab, or with muster. The
// first that matches counts.
func exclusions() []exclusion {
	const internet = "needs the internet"
	return []exclusion{
		{"[Feature:Networking-IPv4]", internet},
		{"[Feature:Networking-IPv6]", internet},
		{"[Feature:Networking-DNS]", internet},
		{"should forward PTR records lookup to upstream nameserver", internet + ": it resolves 8.8.8.8"},
		{"should forward externalname lookup to upstream nameserver", internet + ": it resolves dns.google"},
		{"[Provider:", "needs a cloud"},
		{"[Feature:Networking-Performance]", "measures the machines, not the cluster"},
		{"[Feature:PerformanceDNS]", "is a load test with 10,000 Services"},
		{"[Feature:KubeProxyNFAcct]", "is about counters of kube-proxy's iptables rules"},
		{"[Feature:LocalhostNodePorts]", "is about NodePorts on 127.0.0.1, an optional feature that muster-proxier does not have"},
		{"should recreate its iptables rules", "waits for iptables rules of the kubelet, which muster's configuration switches off"},
	}
}

// leftOut returns why a spec does not run; empty is that it does.
func leftOut(s spec) string {
	for _, e := range exclusions() {
		if strings.Contains(s.name, e.text) {
			return e.reason
		}
	}
	return ""
}

// rank is the part of the run that a spec belongs to. The lowest is first, so a
// run that is cut has the results that matter most.
func (s spec) rank() int {
	switch {
	case s.conformance():
		return 0
	case s.has("DNS", "Ingress", "Netpol", "[Feature:IPv6DualStack]"):
		return 1
	}
	return 2
}

// pace is how a spec shares the cluster with others.
type pace int

// The paces, in the order in which they start within a rank.
const (
	waiting  pace = iota // for minutes, and causes next to no load
	ordinary             // with others, up to -at-once
	serial               // disturbs others, or is disturbed by them
)

func (s spec) pace() pace {
	switch {
	// The last one measures times, with 200 Services.
	case s.has("[Serial]", "[Disruptive]", "Service endpoints latency"):
		return serial
	// These watch for four minutes that nothing happens, or wait for a schedule.
	case s.conformance() && s.has("[Slow]", "should *not* be restarted", "monotonically increasing restart count", "CronJob should"):
		return waiting
	}
	return ordinary
}

// batches divides specs among processes, in the order in which these start.
// A process has at most size specs if they are ordinary and [Conformance], and
// otherwise one: other specs take minutes.
func batches(specs []spec, size int) [][]spec {
	type part struct {
		rank int
		pace pace
	}
	parts := map[part][]spec{}
	for _, s := range specs {
		p := part{s.rank(), s.pace()}
		parts[p] = append(parts[p], s)
	}
	var all [][]spec
	for _, p := range slices.SortedFunc(maps.Keys(parts), func(a, b part) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.pace, b.pace))
	}) {
		count := len(parts[p])
		if p == (part{0, ordinary}) {
			count = (count + size - 1) / size
		}
		// Neighbours in the source take similar times. In different processes,
		// they leave none that runs much longer than the others.
		dealt := make([][]spec, count)
		for i, s := range parts[p] {
			dealt[i%count] = append(dealt[i%count], s)
		}
		all = append(all, dealt...)
	}
	return all
}
