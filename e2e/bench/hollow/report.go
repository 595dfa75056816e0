// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"fmt"

	"github.com/muster-project/muster/e2e/bench/document"
)

func (s sample) String() string {
	return fmt.Sprintf("%d of %d probes failed, median %d ms, p99 %d ms; CPU %.2f, of this computer %.2f; %d and %d MiB",
		s.failed, len(s.latencies), s.percentile(50).Milliseconds(), s.percentile(99).Milliseconds(), s.plane, s.computer, s.serverMiB, s.othersMiB)
}

// extrapolate returns the value for a number of nodes on the line of least squares through at least two points.
func extrapolate(curve []point, nodes int, value func(point) float64) float64 {
	var x, y, xx, xy float64
	for _, p := range curve {
		n, v := float64(p.nodes), value(p)
		x, y, xx, xy = x+n, y+v, xx+n*n, xy+n*v
	}
	count := float64(len(curve))
	slope := (count*xy - x*y) / (count*xx - x*x)
	return y/count + slope*(float64(nodes)-x/count)
}

func renderCurve(where document.Place, o options, curve []point) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "## Hollow nodes\n\n`go run ./e2e/bench/hollow -out docs/development/benchmarks.md` on commit %s; %d cores (%s),\nLinux %s, load %s before it began.\n\n"+
		"One control plane on a lab machine with one CPU has the settings for %d hosts. The nodes run beside it, in racks of %d: each is the kubelet of kubemark with %d pods,\n"+
		"and has the watches and checks of flanneld, the reconciler, the proxier and the balancer. They are added until the CPUs would be %.0f %% busy, up to %d.\n"+
		"A probe is a write of an administrator, five a second; it fails if it is refused or takes %s.\n\n",
		where.Commit, where.Cores, where.Model, where.Kernel, where.Load, planned, o.rack, o.pods, 100*carried, o.most, probeTimeout)
	b.WriteString("| nodes | probes: median, ms | p99, ms | failed | CPUs of the control plane | API server, MiB | etcds, controllers and scheduler, MiB |\n|---|---|---|---|---|---|---|\n")
	for _, p := range curve {
		fmt.Fprintf(&b, "| %d | %d | %d | %d | %.2f | %d | %d |\n", p.nodes, p.percentile(50).Milliseconds(), p.percentile(99).Milliseconds(), p.failed, p.plane, p.serverMiB, p.othersMiB)
	}
	for _, nodes := range []int{1000, 5000} {
		at := func(value func(point) float64) float64 { return extrapolate(curve, nodes, value) }
		fmt.Fprintf(&b, "| *%d, extrapolated* | | | | *%.1f* | *%.0f* | *%.0f* |\n", nodes, at(func(p point) float64 { return p.plane }),
			at(func(p point) float64 { return float64(p.serverMiB) }), at(func(p point) float64 { return float64(p.othersMiB) }))
	}
	b.WriteString("\nThe last two rows are not measured: they continue a straight line through the others. Real nodes have more pods and larger objects, and the watches of all\n" +
		"Nodes grow with the square of their number, so the memory is a lower bound. System calls cost many times more in the lab than on hardware. Latency follows\nfrom how busy the CPUs are, and has no such line.\n\n")
	return b.Bytes()
}

func renderFailures(where document.Place, o options, failures []failure) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "## Failures of many nodes\n\n`go run ./e2e/bench/hollow -only avalanches -out docs/development/benchmarks.md` on commit %s; %d cores (%s),\nLinux %s, load %s before it began.\n\n",
		where.Commit, where.Cores, where.Model, where.Kernel, where.Load)
	fmt.Fprintf(&b, "The control plane and the probes are those of [Hollow nodes](#hollow-nodes), with %d nodes. %d pods tolerate a silent node for the default of %s, and %d for only %s.\n"+
		"The rack is silent for longer than the short timeout, and all nodes for longer than the default. The client requests %d lists at a time. \"Kubernetes'\" is the same\n"+
		"cluster without muster's priority levels, and with a control plane that counts as a node. A failed probe that was not refused has taken %s.\n\n",
		o.failing, o.failing*(o.pods-1), defaultTimeout, o.failing, shortTimeout, listers, probeTimeout)
	fmt.Fprintf(&b, "| failure | settings | failed probes | refused | median, ms | p99, ms | healthy pods evicted | with %s | healthy nodes not ready | API server, MiB | |\n"+
		"|---|---|---|---|---|---|---|---|---|---|---|\n", shortTimeout)
	for _, f := range failures {
		settings := "Kubernetes'"
		if f.protected {
			settings = "muster's"
		}
		fmt.Fprintf(&b, "| %s | %s | %d of %d | %d | %d | %d | %d | %d | %d | %d | %s |\n", f.name, settings, f.failed, len(f.latencies), f.refused,
			f.percentile(50).Milliseconds(), f.percentile(99).Milliseconds(), f.evicted[ordinary], f.evicted[early], f.marked, f.serverMiB, f.note)
	}
	return append(b.Bytes(), '\n')
}
