// SPDX-License-Identifier: Apache-2.0

package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
)

// controller has the used fields of a Deployment, StatefulSet or DaemonSet.
type controller struct {
	Metadata kube.Meta
	Spec     struct {
		Replicas *int
		Template struct{ Metadata kube.Meta }
	}
	Status struct{ Conditions kube.Conditions }
	kind   string
}

func (w controller) String() string { return w.kind + " " + w.Metadata.Name }

func (v *view) workloads(ctx context.Context) ([]controller, error) {
	var all []controller
	for kind, resource := range map[string]string{"Deployment": "deployments", "StatefulSet": "statefulsets", "DaemonSet": "daemonsets"} {
		list, err := objects.List[controller](ctx, v.API, objects.Path(kube.Group("apps/v1"), v.service.Metadata.Namespace, resource), nil)
		if err != nil {
			return nil, err
		}
		for _, w := range list {
			w.kind = kind
			all = append(all, w)
		}
	}
	slices.SortFunc(all, func(a, b controller) int { return strings.Compare(a.String(), b.String()) })
	return all, nil
}

// backends judges the pods behind the Service.
func (v *view) backends(ctx context.Context) (State, string) {
	if v.service.selector() == "" {
		return Skipped, "it has no selector: another program writes its endpoints"
	}
	if len(v.pods) == 0 {
		return v.noPods(ctx)
	}
	var ready, ending int
	var reasons []string
	var first *workload.Cause
	for _, p := range v.pods {
		cause := p.NotReady(v.warnings[p.Metadata.String()])
		if p.Metadata.Deleting() {
			ending++
		} else if cause == nil {
			ready++
		} else {
			first = cmp.Or(first, cause)
			reasons = append(reasons, p.Metadata.Name+": "+cause.Says)
		}
	}
	says := fmt.Sprintf("%d of %d ready", ready, len(v.pods)-ending)
	if len(reasons) > 0 {
		says += "; " + reasons[0]
	}
	switch {
	case ready > 0 || v.service.Spec.PublishNotReadyAddresses:
		return OK, says
	case len(reasons) == 0:
		v.found(faults.Found(fault.PodsEnding, fmt.Sprintf("all its pods (%d) are being deleted, and no other one exists", ending)))
		return Broken, ""
	}
	f := faults.Found(fault.PodsNotReady, fmt.Sprintf("none of %d pods is ready: %s", len(reasons), reasons[0]), reasons[1:min(len(reasons), 1+mostEvidence)]...)
	if len(reasons) == 1 {
		f.Says = "its only pod is not ready: " + reasons[0]
	}
	f.Remedy = first.Remedy
	v.found(f)
	return Broken, says
}

// noPods explains why the selector matches no pod: there is no such controller, or it has no pods.
func (v *view) noPods(ctx context.Context) (State, string) {
	selector := v.service.selector()
	all, err := v.workloads(ctx)
	var others []string
	if err != nil {
		others = []string{err.Error()}
	}
	for _, w := range all {
		labels := w.Spec.Template.Metadata.Labels
		if !(&kube.Selector{MatchLabels: v.service.Spec.Selector}).Matches(labels) {
			others = append(others, fmt.Sprintf("the pods of %s have %s", w, selectorText(labels)))
			continue
		}
		refused := w.Status.Conditions.Of("ReplicaFailure")
		if w.Spec.Replicas != nil && *w.Spec.Replicas == 0 {
			v.found(faults.Found(fault.ScaledToZero, fmt.Sprintf("%s, whose pods the Service selects, has 0 replicas", w)))
			return Broken, ""
		}
		evidence := []string{refused.Message}
		if refused.Status != "True" {
			warnings, err := objects.Warnings(ctx, v.API, v.service.Metadata.Namespace, w.kind)
			if err != nil {
				warnings = map[string][]string{w.Metadata.String(): {err.Error()}}
			}
			evidence = warnings[w.Metadata.String()]
		}
		v.found(faults.Found(fault.PodsRefused, fmt.Sprintf("%s, whose pods the Service selects, has no pods", w), evidence[max(len(evidence)-1, 0):]...))
		return Broken, ""
	}
	v.found(faults.Found(fault.SelectorMatchesNone, fmt.Sprintf("no pod of namespace %s matches the Service's selector: %s", v.service.Metadata.Namespace, selector),
		others[:min(len(others), mostEvidence)]...))
	return Broken, ""
}

func selectorText(all map[string]string) string { return cmp.Or(labels(all), "no labels") }

// published judges the EndpointSlices.
func (v *view) published(context.Context) (State, string) {
	all := endpoints(v.slices)
	selects := v.service.selector() != ""
	ready := slices.DeleteFunc(slices.Clone(v.pods), func(p workload.Pod) bool { return !p.Ready() || p.Metadata.Deleting() })
	switch {
	case !selects && len(all) == 0:
		v.found(faults.Found(fault.NoSlice, "the Service has no endpoints, because it has neither a selector nor an EndpointSlice"))
		return Broken, ""
	case selects && len(ready) == 0 && len(v.ends) == 0:
		return Skipped, "none, as no pod is ready"
	}
	if selects {
		before := len(v.report.Findings)
		if v.ports(ready); len(v.report.Findings) == before {
			v.behind(ready)
		}
	}
	says := fmt.Sprintf("%s: %s", number(len(v.ends), "endpoint"), join(v.ends))
	if more := len(all) - len(v.ends); more > 0 {
		says += fmt.Sprintf("; %d not ready", more)
	}
	return OK, says
}

func number(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// ports finds ports of the Service that no slice has: the pods have no port of the name and
// protocol (k8s.io/endpointslice, getEndpointPorts).
func (v *view) ports(ready []workload.Pod) {
	for _, p := range v.service.Spec.Ports {
		if !p.TargetPort.named() || len(ready) == 0 || slices.ContainsFunc(ready, func(pod workload.Pod) bool { return p.isOf(pod) }) {
			continue
		}
		pod := ready[0]
		var have []string
		code, says := fault.TargetPortName, fmt.Sprintf("port %s goes to port %q of the pods, and no container has a port of that name", p, p.TargetPort)
		for _, c := range pod.Ports() {
			if c.Name == string(p.TargetPort) {
				code, says = fault.TargetPortProtocol, fmt.Sprintf("port %s goes to port %q of the pods, whose protocol is %s", p, p.TargetPort, cmp.Or(c.Protocol, "TCP"))
			}
			have = append(have, fmt.Sprintf("%s has port %d/%s %s", pod.Metadata.Name, c.ContainerPort, cmp.Or(c.Protocol, "TCP"), cmp.Or(c.Name, "without a name")))
		}
		v.found(faults.Found(code, says, have[:min(len(have), mostEvidence)]...))
	}
}

// isOf reports whether a pod has the port to which this one goes.
func (p Port) isOf(pod workload.Pod) bool {
	return slices.ContainsFunc(pod.Ports(), func(c workload.ContainerPort) bool {
		return c.Name == string(p.TargetPort) && cmp.Or(c.Protocol, "TCP") == cmp.Or(p.Protocol, "TCP")
	})
}

// behind finds ready pods that are in no slice.
func (v *view) behind(ready []workload.Pod) {
	var missing []string
	for _, p := range ready {
		listed := slices.ContainsFunc(v.slices, func(s Slice) bool {
			return slices.ContainsFunc(s.Endpoints, func(e SliceEndpoint) bool { return e.TargetRef.UID == p.Metadata.UID })
		})
		if !listed {
			missing = append(missing, p.Metadata.Name)
		}
	}
	if len(missing) > 0 {
		v.found(faults.Found(fault.SlicesBehind, fmt.Sprintf("%s ready but not in any EndpointSlice: %s", isOrAre(len(missing), "pod"),
			strings.Join(missing[:min(len(missing), mostEvidence)], ", "))))
	}
}

func isOrAre(n int, noun string) string {
	if n == 1 {
		return "1 " + noun + " is"
	}
	return fmt.Sprintf("%d %ss are", n, noun)
}

// allowed judges the network policies. They do not have to let muster's test pods connect, which
// are in no namespace.
func (v *view) allowed(context.Context) (State, string) {
	if len(v.ends) == 0 {
		return Skipped, "the Service has no endpoint that a policy could apply to"
	}
	for _, e := range v.ends {
		i := slices.IndexFunc(v.pods, func(p workload.Pod) bool { return p.Metadata.UID == e.uid })
		if i < 0 {
			continue
		}
		if r, is := restrict(v.policies, v.pods[i], e.port); is {
			return v.restrictedBy(r)
		}
	}
	return OK, "no NetworkPolicy restricts who may connect"
}

func (v *view) restrictedBy(r restriction) (State, string) {
	tried, connected := false, false
	for _, n := range v.nodes {
		for _, a := range n.attempts {
			if a.kind == toEndpoint && a.pod != nil {
				tried, connected = true, connected || *a.pod == ""
			}
		}
	}
	switch {
	case v.Client != nil && (connected || len(v.egress) > 0): // its own policies are judged by what it reaches
		return OK, r.String()
	case connected && !r.byAddress:
		return OK, r.String() + ". But no program enforces it: any pod can connect"
	case connected:
		return OK, r.String()
	}
	v.restricted = &r
	switch {
	case !tried:
	case v.Client != nil:
		v.found(faults.Found(fault.PolicyDenies, r.String(), fmt.Sprintf("pod %s gets no connection; its labels are %s", v.Client.Metadata, selectorText(v.Client.Metadata.Labels))))
		return Broken, ""
	case len(r.clients) == 0:
		v.found(faults.Found(fault.PolicyDenies, r.String()))
		return Broken, ""
	}
	return OK, r.String()
}
