// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-project/muster/internal/kube"
)

// Account is what runs in a cluster, and where it can run.
type Account struct {
	Workloads []Workload
	Pods      []Pod // that have not finished
	Budgets   []Budget
	Nodes     []Node
	Volumes   []kube.PinnedVolume
}

// ReadRunning returns an account with only the workloads and the pods. It lists them in this order, so that it misses no pod
// that is created in between.
func ReadRunning(get kube.Get) (a Account, err error) {
	err = Each(get, "", func(w Workload) {
		w.Metadata.ManagedFields, w.Metadata.Annotations, w.Status.Conditions = nil, nil, nil
		a.Workloads = append(a.Workloads, w)
	})
	if err != nil {
		return Account{}, err
	}
	if a.Pods, err = ListPods(get, kube.Where(kube.Pods, kube.Unfinished)); err != nil {
		return Account{}, fmt.Errorf("list the pods: %w", err)
	}
	return a, nil
}

// Read returns the whole account.
func Read(get kube.Get) (Account, error) {
	a, err := ReadRunning(get)
	if err != nil {
		return Account{}, err
	}
	if a.Budgets, err = kube.List[Budget](get, kube.Budgets); err != nil {
		return Account{}, fmt.Errorf("list the disruption budgets: %w", err)
	}
	if a.Nodes, err = kube.List[Node](get, kube.Nodes); err != nil {
		return Account{}, fmt.Errorf("list the nodes: %w", err)
	}
	if a.Volumes, err = kube.PinnedVolumes(get); err != nil {
		return Account{}, fmt.Errorf("list the volumes: %w", err)
	}
	return a, nil
}

// ByNode returns the pods of each node.
func ByNode(pods []Pod) map[string][]Pod {
	all := map[string][]Pod{}
	for _, p := range pods {
		all[p.Spec.NodeName] = append(all[p.Spec.NodeName], p)
	}
	return all
}

// Level is how well a workload serves.
type Level struct {
	Ready      int
	Generation int64 `json:",omitempty"`
}

// Levels are those of workloads, by their names.
type Levels map[string]Level

// Levels returns those of the workloads that have ready pods, and keep them running.
func (a Account) Levels() Levels {
	all := Levels{}
	for _, p := range a.Pods {
		if p.keptRunning() && p.Ready() {
			all[p.Workload()] = Level{Ready: all[p.Workload()].Ready + 1}
		}
	}
	for _, w := range a.Workloads {
		if level, serves := all[w.String()]; serves {
			all[w.String()] = Level{level.Ready, w.Metadata.Generation}
		}
	}
	return all
}

// Wanted returns the levels that the workloads should have. One of another kind, such as a ReplicaSet, wants the pods that it has.
func (a Account) Wanted() Levels {
	all := Levels{}
	for _, p := range a.Pods {
		if p.keptRunning() && !p.Ending() {
			all[p.Workload()] = Level{Ready: all[p.Workload()].Ready + 1}
		}
	}
	for _, w := range a.Workloads {
		all[w.String()] = Level{w.Wanted(), w.Metadata.Generation}
	}
	return all
}

func (p Pod) keptRunning() bool {
	kind, _ := p.controller()
	return slices.Contains([]string{"ReplicaSet", StatefulSet, DaemonSet}, kind) && !p.Completed()
}

// Below describes the workloads that have fewer ready pods than before, and than they want now. It leaves out those
// that a release has broken since.
func (a Account) Below(before Levels) []string {
	unready := map[string]*Cause{}
	for _, p := range a.Pods {
		if cause := p.NotReady(nil); cause != nil && !p.Ending() && (unready[p.Workload()] == nil || cause.Final) {
			cause.Says = "pod " + p.Metadata.Name + ": " + cause.Says
			unready[p.Workload()] = cause
		}
	}
	var lines []string
	now, wanted := a.Levels(), a.Wanted()
	for _, name := range slices.Sorted(maps.Keys(before)) {
		needs := min(before[name].Ready, wanted[name].Ready)
		cause := cmp.Or(unready[name], &Cause{Says: "its other pods do not exist"})
		released := wanted[name].Generation != before[name].Generation
		if now[name].Ready < needs && (!released || !cause.Final) {
			lines = append(lines, fmt.Sprintf("%s (%d of %d): %s", name, now[name].Ready, needs, cause.Says))
		}
	}
	return lines
}
