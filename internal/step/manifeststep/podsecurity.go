// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/objects"
	"github.com/muster-project/muster/internal/kube/podsecurity"
	"github.com/muster-project/muster/internal/step"
)

// PrivilegedNamespace labels a namespace so that Pod Security admits all its pods. A namespace that has chosen a
// standard keeps it.
type PrivilegedNamespace struct {
	As     kube.Credentials
	Name   string
	Reason string // the workload that needs it
}

var _ = step.Declare[PrivilegedNamespace]("privileged-namespace", step.Stays)

func (p PrivilegedNamespace) String() string {
	return "allow privileged pods in namespace " + p.Name
}

// Touches returns nil: the step changes nothing on the host.
func (PrivilegedNamespace) Touches() []step.Touch { return nil }

func (p PrivilegedNamespace) Describe(context.Context, *host.Host) string {
	return fmt.Sprintf("labels namespace %s as privileged:\n  %s\n", p.Name, p.Reason)
}

// Done reports whether the namespace has the label, with any value.
func (p PrivilegedNamespace) Done(ctx context.Context, h *host.Host) (bool, error) {
	var namespace kube.Any
	err := step.GetObject(ctx, h, p.As, kube.Object(kube.Namespaces, "", p.Name), &namespace)
	if kube.IsNotFound(err) {
		return false, nil
	}
	_, chosen := namespace.Metadata.Labels[podsecurity.EnforceLabel]
	return chosen, err
}

// Do sets the label.
func (p PrivilegedNamespace) Do(ctx context.Context, h *host.Host) error {
	if chosen, err := p.Done(ctx, h); err != nil || chosen {
		return err
	}
	change := kube.PatchMeta{Labels: map[string]*string{podsecurity.EnforceLabel: new("privileged")}}
	_, err := h.API.Call(ctx, p.As, kube.PatchOf(kube.Object(kube.Namespaces, "", p.Name), change))
	return err
}

// PrivilegedFor returns the step that an object needs before it is created, and whether it needs one. namespace is
// that of objects which name none.
func PrivilegedFor(as kube.Credentials, o objects.Object, namespace string) (PrivilegedNamespace, bool) {
	p := PrivilegedNamespace{As: as, Name: cmp.Or(o.Namespace, namespace), Reason: podsecurity.Reason(o.APIVersion, o.Kind, o.YAML)}
	return p, p.Reason != "" && p.Name != kube.System
}

// WorkloadsAdmitted labels the namespaces whose present workloads violate the baseline Pod Security Standard, so that
// these keep running when the API servers begin to enforce it.
type WorkloadsAdmitted struct {
	As kube.Credentials
	// Once records in the API that it has run, and never runs again. Otherwise whoever can create a Deployment whose pods
	// are rejected would get the label with the next run. A cluster from an older backup lacks the record.
	Once bool `json:",omitempty"`
}

var _ = step.Declare[WorkloadsAdmitted]("workloads-admitted", step.Stays)

// PodSecurityRecord returns the object that records that a cluster's workloads have been under a Pod Security Standard.
func PodSecurityRecord(as kube.Credentials) step.Object {
	const name = "muster-pod-security"
	record := kube.ConfigMap{Metadata: kube.Meta{Name: name}, Data: map[string]string{"enforced": "true"}}
	return step.Object{As: as, Path: kube.SystemConfigMaps, Name: name, YAML: string(record.JSON())}
}

func (w WorkloadsAdmitted) String() string {
	if w.Once {
		return "record that Pod Security is enforced"
	}
	return "let present workloads pass Pod Security"
}

// Touches returns nil: the step changes nothing on the host.
func (WorkloadsAdmitted) Touches() []step.Touch { return nil }

func (w WorkloadsAdmitted) labels(ctx context.Context, h *host.Host) ([]PrivilegedNamespace, error) {
	needs, err := podsecurity.Needs(kube.Reader(ctx, h.API, w.As))
	var all []PrivilegedNamespace
	for _, n := range needs {
		all = append(all, PrivilegedNamespace{w.As, n.Namespace, n.Reason})
	}
	return all, err
}

func (w WorkloadsAdmitted) Describe(ctx context.Context, h *host.Host) string {
	all, _ := w.labels(ctx, h) // Do reports the error
	return describeLabels(ctx, h, all)
}

func describeLabels(ctx context.Context, h *host.Host, all []PrivilegedNamespace) string {
	var text strings.Builder
	for _, p := range all {
		text.WriteString(p.Describe(ctx, h))
	}
	return text.String()
}

// Done reports whether no namespace needs a label or, with Once, whether the record exists.
func (w WorkloadsAdmitted) Done(ctx context.Context, h *host.Host) (bool, error) {
	if w.Once {
		absent, err := isAbsent(ctx, h, PodSecurityRecord(w.As))
		return err == nil && !absent, err
	}
	all, err := w.labels(ctx, h)
	return err == nil && len(all) == 0, err
}

// Do sets the labels.
func (w WorkloadsAdmitted) Do(ctx context.Context, h *host.Host) error {
	all, err := w.labels(ctx, h)
	if err != nil {
		return err
	}
	for _, p := range all {
		if err := p.Do(ctx, h); err != nil {
			return fmt.Errorf("label namespace %s: %w", p.Name, err)
		}
	}
	if !w.Once {
		return nil
	}
	return PodSecurityRecord(w.As).Do(ctx, h)
}
