// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/network/ports"
	"github.com/muster-project/muster/inventory"
)

// Severities of findings. Only an error stops the install.
const (
	Error   = fault.Error
	Warning = fault.Warning
)

// Finding is one fault of a host.
type Finding struct {
	Host     string         `json:"host"`
	Check    string         `json:"check"`
	Severity fault.Severity `json:"severity"`
	Measured string         `json:"measured"`
	Wanted   string         `json:"wanted"`
	Remedy   string         `json:"remedy"`

	preparable bool // see Preparable
}

// subject is a host with everything that the checks need.
type subject struct {
	inventory inventory.Inventory
	mark      string // as the host should have it; see Mark
	host      inventory.Host
	facts     facts.Facts
	namesakes []string  // hosts that have its host name
	twins     []machine // which other hosts have its machine-id
	// skew is how far the host's clock is from the median of all clocks.
	skew  time.Duration
	rules func() ports.Hosts // of the firewalls
	scans *scans
}

// scans has the results of checks that read all hosts of the inventory, which most hosts share.
type scans struct {
	unreached   map[string]nodeSample // by the family and the subnets; see unreached
	notExcepted map[string]string     // by the value of NO_PROXY
}

// check is one check of a host. judge returns what was measured, or "" if the host passes.
type check struct {
	name     string
	severity fault.Severity
	judge    func(subject) string
	wanted   string
	remedy   string
}

// Check runs all checks on all hosts that have facts. The errors of the checks in demote
// become warnings. The findings are in the order of the hosts, and of the checks for each
// host.
func Check(inv inventory.Inventory, all map[string]facts.Facts, demote []string) []Finding {
	var findings []Finding
	inv = inv.Indexed()
	names := hostNames(inv, all)
	median, same := MedianOffset(all), machines(inv, all)
	rules := sync.OnceValue(func() ports.Hosts { return ports.OfHosts(inv) })
	shared := &scans{unreached: map[string]nodeSample{}, notExcepted: map[string]string{}}
	for _, h := range inv.Hosts {
		f, ok := all[h.Name]
		if !ok {
			continue
		}
		if f.MarkLost { // other checks would take its services and data for those of another cluster
			findings = append(findings, lostMark(inv, h))
			continue
		}
		s := subject{inventory: inv, mark: Mark(inv, h), host: h, facts: f, twins: same[f.Machine], namesakes: without(names[f.Hostname], h.Name), skew: f.Offset - median, rules: rules, scans: shared}
		for _, c := range checks {
			measured := c.judge(s)
			if measured == "" {
				continue
			}
			severity := c.severity
			if slices.Contains(demote, c.name) || f.Cluster != "" && f.Kubeadm == nil && slices.Contains(onlyStopInstalls, c.name) {
				severity = Warning
			}
			found := Finding{Host: h.Name, Check: c.name, Severity: severity, Measured: measured, Wanted: c.wanted, Remedy: c.remedyFor(s)}
			if s.prepared(&found) {
				findings = append(findings, found)
			}
		}
	}
	return findings
}

// onlyStopInstalls are checks whose errors are warnings on an installed host, where they must not prevent a repair.
var onlyStopInstalls = []string{"foreign-kubernetes", "unit-overrides"}

// Errors counts the findings that stop an install.
func Errors(findings []Finding) int {
	n := 0
	for _, f := range findings {
		if f.Severity == Error {
			n++
		}
	}
	return n
}

// Names lists the checks, for --ignore.
func Names() []string {
	var names []string
	for _, c := range checks {
		names = append(names, c.name)
	}
	return names
}

// Explanation describes one check: what it wants, and what to do if a host fails it.
type Explanation struct {
	Name     string
	Severity fault.Severity
	Wanted   string
	Remedy   string
}

// Explain describes all checks, in the order of their findings.
func Explain() []Explanation {
	var all []Explanation
	for _, c := range checks {
		all = append(all, Explanation{c.name, c.severity, c.wanted, c.remedy})
	}
	return all
}

// MedianOffset returns the median of all clocks' offsets, with the operator's clock as
// 0. So one wrong clock is reported, and not all others. Of two medians it returns the
// one closer to the operator's clock, which thereby decides between two hosts.
func MedianOffset(all map[string]facts.Facts) time.Duration {
	offsets := []time.Duration{0}
	for _, f := range all {
		offsets = append(offsets, f.Offset)
	}
	slices.Sort(offsets)
	low, high := offsets[(len(offsets)-1)/2], offsets[len(offsets)/2]
	if low.Abs() < high.Abs() {
		return low
	}
	return high
}
