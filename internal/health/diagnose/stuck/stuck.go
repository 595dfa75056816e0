// SPDX-License-Identifier: Apache-2.0

// Package stuck finds objects of Kubernetes that are not deleted, and pods that do not start, with
// the cause and a remedy that loses nothing, or says what it loses.
package stuck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/remote"
)

// Report is what is stuck; it is what `muster diagnose stuck -o json` prints.
type Report struct {
	Schema    string             `json:"schema"`
	Namespace string             `json:"namespace,omitempty"` // empty is all
	Findings  []diagnose.Finding `json:"findings"`            // causes before what follows from them
	Unread    []string           `json:"unread"`              // what could not be read, with the reasons
}

// patch returns the command that removes the object's finalizers. The name of a Role may have any character
// but / and %, and look like an option.
func patch(o diagnose.Object) string {
	argv := []string{"kubectl"}
	if o.Namespace != "" {
		argv = append(argv, "-n", o.Namespace)
	}
	target := []string{o.Kind, o.Name}
	if strings.HasPrefix(o.Name, "-") {
		target = []string{o.Kind + "/" + o.Name}
	}
	return quoted(slices.Concat(argv, []string{"patch"}, target)...) + ` --type=merge -p '{"metadata":{"finalizers":null}}'`
}

// quoted returns words for a shell, which has no way to write a NUL byte.
func quoted(words ...string) string {
	text, err := remote.Quote(words)
	if err != nil {
		return "# the name has a NUL byte:"
	}
	return text
}

// How long something may take before it counts as stuck.
const (
	patience      = time.Minute
	startPatience = 5 * time.Minute // of a pod that only has to start
)

// view is what is known about a cluster.
type view struct {
	objects.Getter
	namespace string
	now       time.Time
	nodes     map[string]diagnose.Node
	pods      []workload.Pod // those that may be stuck, or keep a claim
	podsIn    map[string]int // counts all, by namespace
	warnings  map[string][]string

	report Report
}

// Diagnose finds what is stuck in a namespace, or in all.
func Diagnose(ctx context.Context, api objects.Getter, namespace string, now time.Time) (Report, error) {
	v := &view{Getter: api, namespace: namespace, now: now, nodes: map[string]diagnose.Node{}, podsIn: map[string]int{}}
	v.report = Report{Schema: "muster/stuck/v1", Namespace: namespace, Findings: []diagnose.Finding{}, Unread: []string{}}
	nodes, err := objects.List[diagnose.Node](ctx, api, kube.Nodes, nil)
	if err != nil {
		return v.report, err
	}
	for _, n := range nodes {
		v.nodes[n.Metadata.Name] = n
	}
	if err := kube.Each(v.get(ctx), kube.In(kube.Pods, namespace), v.addPod); err != nil {
		return v.report, fmt.Errorf("read the pods: %w", err)
	}
	if v.warnings, err = objects.Warnings(ctx, api, namespace, "Pod"); err != nil {
		v.unread(err)
	}
	for _, find := range []func(context.Context) error{
		v.apiServices, v.webhooks, v.podsLeft, v.workloads, v.claims, v.volumes, v.attachments, v.ordinary, v.custom, v.namespaces,
	} {
		if err := find(ctx); err != nil {
			v.unread(err)
		}
	}
	return v.report, nil
}

func (v *view) addPod(p workload.Pod) {
	v.podsIn[p.Metadata.Namespace]++
	if !p.Ready() || p.Metadata.Deleting() || len(p.Claims()) > 0 {
		v.pods = append(v.pods, p)
	}
}

func (v *view) unread(err error) {
	v.report.Unread = append(v.report.Unread, err.Error())
}

// late reports whether an object should have been deleted by now.
func (v *view) late(m kube.ManagedMeta) bool {
	return m.Deleting() && v.now.Sub(m.DeletionTimestamp) > patience
}

// found adds an object to the finding of its cause. words are put into the remedy, which is that
// of the first object.
func (v *view) found(o diagnose.Object, f *diagnose.Finding, words map[string]string) {
	for i, have := range v.report.Findings {
		if have.Fault == f.Fault && have.Says == f.Says {
			v.report.Findings[i].Objects = append(have.Objects, o)
			return
		}
	}
	all := map[string]string{"NAMESPACE": o.Namespace, "NAME": quoted(o.Name), "KIND": o.Kind, "PATCH": patch(o)}
	maps.Copy(all, words)
	// Longer words first: one is the beginning of another.
	names := slices.SortedFunc(maps.Keys(all), func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, name := range names {
		pairs = append(pairs, name, all[name])
	}
	f.Remedy = strings.NewReplacer(pairs...).Replace(f.Remedy)
	f.Objects = []diagnose.Object{o}
	v.report.Findings = append(v.report.Findings, *f)
}

func object(kind string, m kube.ManagedMeta) diagnose.Object {
	o := diagnose.Object{Kind: kind, Namespace: m.Namespace, Name: m.Name, Since: m.CreationTimestamp}
	if m.Deleting() {
		o.Since = m.DeletionTimestamp
	}
	return o
}

// podsLeft finds pods that do not end, and pods that do not start.
func (v *view) podsLeft(ctx context.Context) error {
	for _, p := range v.pods {
		o := object("pod", p.Metadata)
		switch {
		case v.late(p.Metadata):
			v.notEnded(o, p)
		case !p.Metadata.Deleting() && p.Status.Phase == "Pending":
			age := v.now.Sub(p.Metadata.CreationTimestamp)
			cause := p.NotReady(v.warnings[p.Metadata.String()])
			if cause == nil || age < patience || age < startPatience && p.Starting() {
				continue
			}
			f := faults.Found(fault.PodPending, cause.Says)
			f.Remedy = cause.Remedy
			v.found(o, f, nil)
		case !p.Completed():
			if cause := p.NotReady(v.warnings[p.Metadata.String()]); cause != nil && cause.Final {
				f := diagnose.About("", fault.PodCrashing, cause.Says, p.CrashLog(v.get(ctx), 5)...)
				f.Remedy = cause.Remedy
				v.found(o, f, nil)
			}
		}
	}
	return nil
}

func (v *view) get(ctx context.Context) kube.Get {
	return func(path string) ([]byte, error) { return v.Get(ctx, path) }
}

// workloads finds those whose pods cannot be created, and StatefulSets that do not replace a broken pod.
func (v *view) workloads(ctx context.Context) error {
	var lacking []workload.Workload
	err := workload.Each(v.get(ctx), v.namespace, func(w workload.Workload) {
		if w.Available() < w.Wanted() {
			lacking = append(lacking, w)
		}
	})
	for _, w := range lacking {
		problem, err := workload.Explain(v.get(ctx), w)
		if err != nil {
			return err
		}
		if problem.Final && (problem.Pod == nil || w.Outdates(*problem.Pod)) {
			f := diagnose.About("", fault.WorkloadNotReady, problem.Reason)
			f.Remedy = problem.Remedy
			v.found(object(strings.ToLower(w.Kind), w.Metadata), f, nil)
		}
	}
	return err
}

// notEnded explains a pod that was to end long ago.
func (v *view) notEnded(o diagnose.Object, p workload.Pod) {
	name := p.Spec.NodeName
	node, exists := v.nodes[name]
	runs := slices.ContainsFunc(p.Status.ContainerStatuses, func(c workload.Container) bool { return c.State.Running != nil })
	switch {
	case exists && node.Lost() != nil:
		v.found(o, faults.Found(fault.PodNodeLost, fmt.Sprintf("node %s does not report to the API server", name)), map[string]string{"NODE": name})
	case len(p.Metadata.Finalizers) > 0 && !runs:
		v.finalizers(o, p.Metadata)
	case name == "" || !exists:
		v.found(o, faults.Found(fault.ControllerLate, "its node does not exist, and Kubernetes has not deleted it"), nil)
	default:
		warnings := v.warnings[p.Metadata.String()]
		v.found(o, faults.Found(fault.PodNotEnded, fmt.Sprintf("node %s reports to the API server, but has not stopped the pod", name), warnings[max(len(warnings)-3, 0):]...),
			map[string]string{"NODE": name})
	}
}

// own are the finalizers that kube-controller-manager removes.
var own = []string{
	"orphan", "batch.kubernetes.io/job-tracking", "kubernetes.io/pvc-protection", "kubernetes.io/pv-protection", "resource.kubernetes.io/delete-protection",
}

// finalizers explains an object that waits for finalizers, by the first one that says most.
func (v *view) finalizers(o diagnose.Object, m kube.ManagedMeta) {
	others := slices.DeleteFunc(slices.Clone(m.Finalizers), func(f string) bool { return slices.Contains(own, f) })
	switch {
	case slices.Contains(others, "foregroundDeletion"):
		v.found(o, faults.Found(fault.OwnedLeft, "its dependent objects are not deleted yet"), nil)
	case slices.Contains(others, "service.kubernetes.io/load-balancer-cleanup"):
		v.found(o, faults.Found(fault.LoadBalancerLeft, "its load balancer has not been deleted"), nil)
	case len(others) > 0:
		says := "no controller has removed the finalizer " + others[0]
		if by := m.SetBy(others[0]); by != "" {
			says += ", which " + by + " has set"
		}
		v.found(o, faults.Found(fault.FinalizerLeft, says), nil)
	case len(m.Finalizers) > 0:
		v.found(o, faults.Found(fault.ControllerLate, "kube-controller-manager has not removed the finalizer "+m.Finalizers[0]), nil)
	default:
		v.found(o, faults.Found(fault.ControllerLate, "Kubernetes has not deleted it, although nothing keeps it"), nil)
	}
}
