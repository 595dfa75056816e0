// SPDX-License-Identifier: Apache-2.0

package connectivity

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/health/fault"
)

// kind is what a trial is about. The order is that in which failures explain each other.
type kind int

const (
	toHost kind = iota
	toPod
	packets
	names
	toService
	toNodePort
	kinds
)

func (k kind) name() string {
	return [kinds]string{"hosts", "pods", "mtu", "dns", "service", "nodePorts"}[k]
}

// cause returns why a trial has failed.
func (a *trial) cause() string {
	return cmp.Or(a.Cause, fmt.Sprintf("packets of %d bytes arrive, and those of %d, the interface's MTU, do not", a.MTU, a.Full))
}

// pair is two nodes, in the order of the inventory.
type pair [2]int

func (a *trial) pair() pair { return pair{min(a.from, a.to), max(a.from, a.to)} }

// judge selects the failures that no other one explains.
type judge struct {
	*test
	failed [kinds][]*trial
	apart  [kinds]map[pair]bool
	// pods counts the connections from and to the pods of each node.
	pods []service.Count
}

func newJudge(t *test) *judge {
	j := &judge{test: t, pods: make([]service.Count, len(t.nodes))}
	reached := map[[2]int]bool{} // by pods
	for k := range j.apart {
		j.apart[k] = map[pair]bool{}
	}
	for _, a := range t.trials(toPod) {
		j.pods[a.from].Add(a.works())
		j.pods[a.to].Add(a.works())
		if a.works() {
			reached[[2]int{a.from, a.to}] = true
		}
	}
	for k := range kinds {
		for _, a := range t.trials(k) {
			if k == toHost && !a.works() && reached[[2]int{a.from, a.to}] {
				a.Result = Result{} // a firewall drops pings, and lets through what the cluster needs
			}
			if !a.works() {
				j.failed[k] = append(j.failed[k], a)
				j.apart[k][a.pair()] = true
			}
		}
	}
	return j
}

// trials returns all trials of a kind.
func (t *test) trials(k kind) []*trial {
	var all []*trial
	for _, n := range t.nodes {
		for _, a := range n.trials {
			if a.kind == k {
				all = append(all, a)
			}
		}
	}
	return all
}

// cutOff reports whether most connections from and to the pods of a node have failed.
func (j *judge) cutOff(node int) bool { return 2*j.pods[node].Reached < j.pods[node].Of }

// explained reports whether an earlier failure is the likely reason of a trial's.
func (j *judge) explained(a *trial) bool {
	for k := toHost; k < a.kind; k++ {
		if a.from != a.to && j.apart[k][a.pair()] {
			return true
		}
	}
	return a.kind > packets && (j.cutOff(a.from) || j.cutOff(a.to))
}

// findings returns the failures that no other one explains, by their likely causes.
func (j *judge) findings() []diagnose.Finding {
	var all []diagnose.Finding
	for k := range kinds {
		left := slices.DeleteFunc(slices.Clone(j.failed[k]), j.explained)
		if k == names || k == toService {
			all = append(all, j.onNodes(k, left)...)
		} else {
			all = append(all, j.betweenNodes(k, left)...)
		}
	}
	if j.noService != nil {
		says := fmt.Sprintf("ClusterIPs and NodePorts were not tested, as the API server has created no Service: %v", j.noService)
		all = append(all, *diagnose.Faults().Found(fault.APIChecks, says))
	}
	return all
}

// fault returns a finding of a kind.
func (k kind) fault(says string, evidence []string) diagnose.Finding {
	if k >= toService {
		name := map[kind]fault.Code{toService: fault.ClusterIPFails, toNodePort: fault.NodePortFails}[k]
		return *service.Faults().Found(name, says, evidence...)
	}
	name := map[kind]fault.Code{toHost: fault.HostsApart, toPod: fault.PodsApart, packets: fault.PodsMTU, names: fault.PodDNS}[k]
	return *diagnose.Faults().Found(name, says, evidence...)
}

// onNodes returns a finding for each cause of what nodes do not reach.
func (j *judge) onNodes(k kind, failed []*trial) []diagnose.Finding {
	var all []diagnose.Finding
	for _, a := range failed {
		says := fmt.Sprintf("pods do not reach a Service at its ClusterIP %s: %s", a.To, a.cause())
		if k == names {
			says = fmt.Sprintf("pods do not find %s at %s: %s", a.Name, a.To, a.cause())
		}
		all = append(all, k.fault(says, nil).On(j.nodes[a.from].Name))
	}
	return all
}

const (
	// mostGroups is how many nodes with failed connections get a finding of their own.
	mostGroups = 5
	// mostLines is how many failed connections are the evidence of a finding.
	mostLines = 5
)

// betweenNodes returns a finding for each node that most of the failures have in common, or one for
// all if there are many such nodes.
func (j *judge) betweenNodes(k kind, failed []*trial) []diagnose.Finding {
	var all []diagnose.Finding
	for left := failed; len(left) > 0; {
		center := mostCommon(left)
		isHere := func(a *trial) bool { return a.from == center || a.to == center }
		here := slices.DeleteFunc(slices.Clone(left), func(a *trial) bool { return !isHere(a) })
		left = slices.DeleteFunc(slices.Clone(left), isHere)
		if len(all) == mostGroups {
			says := fmt.Sprintf("%s: %d of %d connections between nodes fail", subjects[k], len(failed), len(j.test.trials(k)))
			return []diagnose.Finding{k.fault(says, j.evidence(failed))}
		}
		all = append(all, k.fault(j.between(k, center, here), j.evidence(here)).On(j.nodes[center].Name))
	}
	return all
}

// subjects are what has no connection.
var subjects = map[kind]string{toHost: "hosts", toPod: "pods", packets: "packets of full size", toNodePort: "NodePorts"}

// mostCommon returns the node that most trials have in common.
func mostCommon(failed []*trial) int {
	count := map[int]int{}
	for _, a := range failed {
		count[a.from]++
		count[a.to]++
	}
	most := failed[0].from
	for node, n := range count {
		if n > count[most] || n == count[most] && node < most {
			most = node
		}
	}
	return most
}

// between returns what the failures of one node are.
func (j *judge) between(k kind, center int, failed []*trial) string {
	var others []string
	for _, a := range failed {
		other := j.nodes[a.from+a.to-center].Name
		if !slices.Contains(others, other) {
			others = append(others, other)
		}
	}
	who := others[0]
	if len(others) > 1 {
		who = fmt.Sprintf("%d other nodes", len(others))
	}
	switch k {
	case toPod:
		return fmt.Sprintf("pods here and on %s do not reach each other", who)
	case packets:
		return fmt.Sprintf("small packets arrive between pods here and on %s, and full ones do not", who)
	case toNodePort:
		return fmt.Sprintf("NodePorts do not answer between this node and %s", who)
	}
	return fmt.Sprintf("this host and %s do not reach each other", who)
}

// evidence returns the first failures as lines.
func (j *judge) evidence(failed []*trial) []string {
	var lines []string
	for _, a := range failed[:min(len(failed), mostLines)] {
		lines = append(lines, fmt.Sprintf("from %s to %s (%s): %s", j.nodes[a.from].Name, j.nodes[a.to].Name, a.To.Addr(), a.cause()))
	}
	if more := len(failed) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more, which -o json lists", more))
	}
	return lines
}
