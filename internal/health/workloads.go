// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
)

// placedFinding is a finding that is not added to its host yet.
type placedFinding struct {
	host    string
	finding *diagnose.Finding
}

// readWorkloads sets Status.Workloads. It returns the findings about those that the cluster keeps from running, as
// their volumes are on a node that takes no pods.
func (l *look) readWorkloads(ctx context.Context, control []string) []placedFinding {
	if l.noAPI != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, query.PodTimeout)
	defer cancel()
	get := query.FromAny(ctx, l.cluster.Inventory, control, l.hosts)
	summary, err := workload.Summarize(get, step.FieldManager)
	if err != nil { // the probes report an API server that fails
		return nil
	}
	l.status.Workloads = &summary
	volumes := sync.OnceValues(func() ([]kube.PinnedVolume, error) { return kube.PinnedVolumes(get) })
	var all []placedFinding
	for _, problem := range summary.Problems {
		if p := problem.Pod; p != nil && p.Spec.NodeName == "" && len(p.Claims()) > 0 {
			pinned, _ := volumes() // the summary has the scheduler's reason
			all = append(all, l.awaitsNode(problem, pinned)...)
		}
	}
	return all
}

// awaitsNode returns a finding if a volume of a pod is only on a node of the inventory that takes no pods.
func (l *look) awaitsNode(problem workload.Problem, volumes []kube.PinnedVolume) []placedFinding {
	open := func(name string) bool { return workload.Node(l.nodes[name]).Open() }
	for _, v := range volumes {
		mounted := slices.ContainsFunc(problem.Pod.Claims(), func(claim string) bool { return problem.Pod.Metadata.Namespace+"/"+claim == v.Claim })
		if _, listed := l.cluster.Host(v.Nodes[0]); !mounted || !listed || slices.ContainsFunc(v.Nodes, open) {
			continue
		}
		says := fmt.Sprintf("pod %s of %s is down, because its volume is on this node, which takes no pods", problem.Pod.Metadata.Name, problem.Workload)
		f := diagnose.About("", fault.WorkloadNotReady, says)
		f.Remedy = "the pod starts when the node is Ready and uncordoned: after maintenance, run `muster maintenance HOST off`"
		return []placedFinding{{v.Nodes[0], f}}
	}
	return nil
}

// WorkloadsLine returns a sentence on the users' workloads, or "" if they are not known.
func (s Status) WorkloadsLine() string {
	w := s.Workloads
	unnoticed := slices.IndexFunc(s.Hosts, func(h Host) bool { return h.Bare() && h.Node == "Ready" })
	switch {
	case w == nil:
		return ""
	case w.Total == 0:
		return "The cluster runs no workloads of yours."
	case w.Unavailable == 0 && unnoticed >= 0:
		return fmt.Sprintf("Workloads: Kubernetes has not noticed yet that the pods on %s are gone.", s.Hosts[unnoticed].Name)
	case w.Unavailable == 0:
		return fmt.Sprintf("Workloads: %d of %d are available.", w.Total, w.Total)
	}
	const named = 3
	var first []string
	for _, p := range w.Problems[:min(len(w.Problems), named)] {
		first = append(first, p.String())
	}
	return fmt.Sprintf("Workloads: %d of %d are NOT available: %s.", w.Unavailable, w.Total, strings.Join(first, "; "))
}
