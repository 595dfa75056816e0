// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/text/mask"
)

// Problem is why a workload lacks pods that serve.
type Problem struct {
	Workload  string `json:"workload"` // such as "Deployment shop/cart"
	Available int    `json:"available"`
	Wanted    int    `json:"wanted"`
	Reason    string `json:"reason"`
	Remedy    string `json:"remedy,omitempty"`
	// Pod is the one that the reason is about. It is nil if a pod is missing.
	Pod *Pod `json:"-"`
	// Final is that of Cause.
	Final bool `json:"-"`
}

func (p Problem) String() string {
	return fmt.Sprintf("%s (%d of %d): %s", p.Workload, p.Available, p.Wanted, p.Reason)
}

// Explain returns why a workload has not rolled out, or is not available.
func Explain(get kube.Get, w Workload) (Problem, error) {
	pods, err := ListPods(get, kube.In(kube.Pods, w.Metadata.Namespace)+"?labelSelector="+url.QueryEscape(w.Spec.Selector.String()))
	if err != nil {
		return Problem{}, fmt.Errorf("list the pods of %s: %w", w, err)
	}
	pods = slices.DeleteFunc(pods, func(p Pod) bool { return p.Workload() != w.String() || p.Completed() && w.Kind != Job })
	present := pods
	if w.Kind != StatefulSet { // which waits for its old pods
		present = ofNewestTemplate(pods)
	}
	problem := explainPods(get, present)
	if problem.Pod == nil {
		problem = explainPods(get, pods)
	}
	problem.Workload, problem.Available, problem.Wanted = w.String(), w.Available(), w.Wanted()
	switch p := problem.Pod; {
	case p == nil && len(pods) < max(w.Wanted(), 1), p == nil && w.Status.Conditions.True("ReplicaFailure"):
		explainMissing(get, w, &problem)
	case p == nil:
		problem.Reason = "its pods are running"
	case problem.Final && w.Outdates(*p):
		// https://kubernetes.io/docs/concepts/workloads/controllers/statefulset/#forced-rollback
		problem.Reason = "a StatefulSet does not replace a pod of its previous template that is not ready: " + problem.Reason
		problem.Remedy = fmt.Sprintf("`kubectl -n %s delete pod %s` replaces it, and keeps its volumes", p.Metadata.Namespace, p.Metadata.Name)
	}
	return problem, nil
}

// Labels that controllers give their pods: Deployments the first one, StatefulSets and DaemonSets the second one.
const (
	templateLabel = "pod-template-hash"
	revisionLabel = "controller-revision-hash"
)

func ofNewestTemplate(pods []Pod) []Pod {
	if len(pods) == 0 {
		return nil
	}
	template := func(p Pod) string { return p.Metadata.Labels[templateLabel] + p.Metadata.Labels[revisionLabel] }
	newest := slices.MaxFunc(pods, func(a, b Pod) int { return a.Metadata.CreationTimestamp.Compare(b.Metadata.CreationTimestamp) })
	return slices.DeleteFunc(slices.Clone(pods), func(p Pod) bool { return template(p) != template(newest) })
}

// explainPods returns the reason of the pod that is furthest from being ready. It has no pod if all are ready.
func explainPods(get kube.Get, pods []Pod) Problem {
	i := slices.IndexFunc(pods, func(p Pod) bool { return !p.Ready() && !p.Ending() && !p.Starting() })
	if i < 0 {
		i = slices.IndexFunc(pods, func(p Pod) bool { return !p.Ready() })
	}
	if i < 0 {
		return Problem{}
	}
	p := pods[i]
	cause := p.NotReady(warnings(get, p.Metadata.Meta))
	return Problem{Reason: "pod " + p.Metadata.Name + ": " + cause.Says, Remedy: cause.Remedy, Pod: &p, Final: cause.Final}
}

// explainMissing adds why the API server refuses a workload's pods.
func explainMissing(get kube.Get, w Workload, problem *Problem) {
	problem.Reason = "its pods have not been created yet"
	if message := refusal(get, w); message != "" {
		problem.Reason, problem.Final = "its pods cannot be created: "+message, true
		problem.Remedy = "correct what the API server refuses"
	}
}

// refusal returns the last error with which a workload's controller has failed to create a pod, or "".
func refusal(get kube.Get, w Workload) string {
	if w.Kind == Deployment {
		return w.Status.Conditions.Of("ReplicaFailure").Message
	}
	for _, warning := range slices.Backward(warnings(get, w.Metadata.Meta)) {
		if message, is := strings.CutPrefix(warning, "FailedCreate: "); is {
			return message
		}
	}
	return ""
}

// warnings returns those about an object, the last one at the end. They only add to a reason, so an error is ignored.
func warnings(get kube.Get, of kube.Meta) []string {
	type event struct {
		Reason, Message string
		LastTimestamp   time.Time
	}
	events, _ := kube.List[event](get, kube.Where(kube.In(kube.Events, of.Namespace), "type=Warning,involvedObject.uid="+of.UID))
	slices.SortStableFunc(events, func(a, b event) int { return a.LastTimestamp.Compare(b.LastTimestamp) })
	var all []string
	for _, e := range events {
		all = append(all, e.Reason+": "+strings.TrimSpace(e.Message))
	}
	return all
}

// CrashLog returns the last lines of the first container that has crashed, without secrets. It returns nil if there is none.
func (p Pod) CrashLog(get kube.Get, lines int) []string {
	all := p.Containers()
	i := slices.IndexFunc(all, Container.Crashed)
	if i < 0 {
		return nil
	}
	const mostBytes = "16384"
	query := url.Values{"container": {all[i].Name}, "tailLines": {strconv.Itoa(lines)}, "limitBytes": {mostBytes}, "previous": {strconv.FormatBool(all[i].Restarted())}}
	text, err := get(kube.Object(kube.Pods, p.Metadata.Namespace, p.Metadata.Name) + "/log?" + query.Encode())
	if err != nil || len(text) == 0 {
		return nil
	}
	return mask.Log(strings.Split(strings.TrimSpace(string(text)), "\n"))
}
