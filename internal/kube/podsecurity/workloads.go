// SPDX-License-Identifier: Apache-2.0

package podsecurity

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/internal/kube"
)

// workloadKinds are those that create pods. Controllers come first, so that a reason names one instead of its pod.
var workloadKinds = []struct{ apiVersion, kind, collection string }{
	{"apps/v1", "DaemonSet", kube.DaemonSets},
	{"apps/v1", "Deployment", kube.Deployments},
	{"apps/v1", "StatefulSet", kube.StatefulSets},
	{"batch/v1", "CronJob", kube.CronJobs},
	{"batch/v1", "Job", kube.Jobs},
	{"apps/v1", "ReplicaSet", kube.ReplicaSets},
	{"v1", "ReplicationController", "/api/v1/replicationcontrollers"},
	{"v1", "Pod", kube.Where(kube.Pods, kube.Unfinished)},
}

// workload is an object of any of workloadKinds. Its kind decides which of the three pods it has.
type workload struct {
	Metadata kube.Meta
	Spec     struct {
		podSpec
		Template    Pod
		JobTemplate struct{ Spec struct{ Template Pod } }
	}
	Status struct{ CompletionTime string }
}

// reason returns why the standard rejects the workload's pods, or "".
func (w workload) reason(kind string) string {
	own := Pod{Spec: w.Spec.podSpec}
	if kind == "Pod" {
		own.Metadata.Annotations = w.Metadata.Annotations
	}
	violation := cmp.Or(own.Violation(), w.Spec.Template.Violation(), w.Spec.JobTemplate.Spec.Template.Violation())
	if violation == "" {
		return ""
	}
	return fmt.Sprintf("%s %s has %s", kind, w.Metadata.Name, violation)
}

// past reports whether a workload will create no more pods: it is a completed Job, or a revision of a Deployment.
func (w workload) past() bool {
	return w.Status.CompletionTime != "" || slices.ContainsFunc(w.Metadata.OwnerReferences, func(o kube.Owner) bool { return o.Kind == "Deployment" })
}

// Reason returns why the standard rejects the pods of an object in YAML, or "" if it does not, or if the object is no workload.
func Reason(apiVersion, kind, text string) string {
	for _, k := range workloadKinds {
		if k.apiVersion == apiVersion && k.kind == kind {
			var w workload
			_ = yaml.Unmarshal([]byte(text), &w) // the API server reports a field of a wrong type
			return w.reason(kind)
		}
	}
	return ""
}

// Need is a namespace whose workloads need more than the standard allows.
type Need struct{ Namespace, Reason string }

// Needs returns the namespaces that have such workloads and have not chosen a standard, sorted. It leaves out
// kube-system, which the API servers exempt.
func Needs(get kube.Get) ([]Need, error) {
	open := map[string]bool{}
	err := kube.Each(get, kube.Namespaces, func(n kube.Any) {
		_, chosen := n.Metadata.Labels[EnforceLabel]
		open[n.Metadata.Name] = !chosen && n.Metadata.Name != kube.System && !n.Metadata.Deleting()
	})
	if err != nil {
		return nil, err
	}
	found := map[string]Need{}
	for _, k := range workloadKinds {
		err := kube.Each(get, k.collection, func(w workload) {
			namespace := w.Metadata.Namespace
			if reason := w.reason(k.kind); open[namespace] && reason != "" && !w.past() {
				found[namespace], open[namespace] = Need{namespace, reason}, false
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b Need) int { return cmp.Compare(a.Namespace, b.Namespace) }), nil
}
