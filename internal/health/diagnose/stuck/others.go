// SPDX-License-Identifier: Apache-2.0

package stuck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
)

// builtin is a kind of objects that Kubernetes has itself.
type builtin struct{ name, collection string }

// kinds are those whose objects often have finalizers, besides pods and volumes.
var kinds = []builtin{
	{"service", kube.Services},
	{"deployment", kube.Deployments},
	{"replicaset", kube.ReplicaSets},
	{"statefulset", kube.StatefulSets},
	{"daemonset", kube.DaemonSets},
	{"job", kube.Jobs},
	{"ingress", kube.Ingresses},
}

// rareKinds are read only in namespaces that are stuck: some have many and large objects.
var rareKinds = []builtin{
	{"configmap", kube.ConfigMaps},
	{"secret", kube.Secrets},
	{"serviceaccount", kube.ServiceAccounts},
	{"cronjob", kube.CronJobs},
	{"networkpolicy", kube.NetworkPolicies},
	{"poddisruptionbudget", kube.Budgets},
	{"role", kube.Roles},
	{"rolebinding", kube.RoleBindings},
}

func (v *view) ordinary(ctx context.Context) error { return v.notDeleted(ctx, v.namespace, kinds) }

// notDeleted finds the objects of some kinds that are not deleted, in a namespace or in all.
func (v *view) notDeleted(ctx context.Context, namespace string, of []builtin) error {
	var errs []error
	for _, k := range of {
		all, err := objects.List[plain](ctx, v, kube.In(k.collection, namespace), nil)
		errs = append(errs, err)
		for _, o := range all {
			if v.late(o.Metadata) {
				v.finalizers(object(k.name, o.Metadata), o.Metadata)
			}
		}
	}
	return errors.Join(errs...)
}

// definition has the used fields of a CustomResourceDefinition.
type definition struct {
	Metadata kube.ManagedMeta
	Spec     struct {
		Group, Scope string
		Names        struct{ Plural string }
		Versions     []struct {
			Name   string
			Served bool
		}
	}
	Status struct{ Conditions kube.Conditions }
}

// Definitions have whole schemas, of up to a megabyte. Of custom objects only the first ones are
// read: some programs have 100,000 of them, which have no finalizers.
var (
	fewDefinitions = url.Values{"limit": {"25"}}
	atOnce         = 8
)

// custom finds objects that are not deleted of kinds that other programs have defined. These are
// the most frequent ones: their finalizers stay when the program is uninstalled first.
func (v *view) custom(ctx context.Context) error {
	definitions, err := objects.List[definition](ctx, v, kube.Definitions, fewDefinitions)
	found, errs := make([][]plain, len(definitions)), make([]error, len(definitions))
	room := make(chan struct{}, atOnce)
	var all sync.WaitGroup
	for i, d := range definitions {
		all.Go(func() {
			room <- struct{}{}
			defer func() { <-room }()
			found[i], errs[i] = v.instances(ctx, d)
		})
	}
	all.Wait()
	for i, d := range definitions {
		for _, o := range found[i] {
			if v.late(o.Metadata) {
				v.finalizers(object(d.Metadata.Name, o.Metadata), o.Metadata)
			}
		}
		if v.late(d.Metadata) && v.namespace == "" {
			v.found(object("crd", d.Metadata), faults.Found(fault.DefinitionUsed, cmp.Or(d.Status.Conditions.Of("Terminating").Message, "objects of it exist")), nil)
		}
	}
	return errors.Join(append(errs, err)...)
}

// instances returns the first objects of one kind.
func (v *view) instances(ctx context.Context, d definition) ([]plain, error) {
	if v.namespace != "" && d.Spec.Scope != "Namespaced" {
		return nil, nil
	}
	for _, version := range d.Spec.Versions {
		if version.Served {
			path := objects.Path(kube.Group(d.Spec.Group+"/"+version.Name), v.namespace, d.Spec.Names.Plural)
			first, _, err := objects.Page[plain](ctx, v, path, nil, "")
			return first, err
		}
	}
	return nil, nil
}

// namespace has the used fields of a Namespace.
type namespace struct {
	Metadata kube.ManagedMeta
	Spec     struct{ Finalizers []string }
	Status   struct{ Conditions kube.Conditions }
}

// namespaces finds namespaces that are not deleted.
func (v *view) namespaces(ctx context.Context) error {
	var query url.Values
	if v.namespace != "" {
		query = objects.Named(v.namespace)
	}
	all, err := objects.List[namespace](ctx, v, kube.Namespaces, query)
	for _, n := range all {
		if v.late(n.Metadata) {
			err = errors.Join(err, v.notDeleted(ctx, n.Metadata.Name, rareKinds))
			v.found(object("namespace", n.Metadata), v.keeps(n), nil)
		}
	}
	return err
}

// keeps explains a namespace that is not deleted, from the conditions that Kubernetes sets
// (k8s.io/kubernetes/pkg/controller/namespace/deletion). It sets those about content only when no
// pod is left.
func (v *view) keeps(n namespace) *diagnose.Finding {
	message := func(kind string) string {
		if c := n.Status.Conditions.Of(kind); c.Status == "True" {
			return c.Message
		}
		return ""
	}
	var left []string
	for _, kind := range []string{"NamespaceContentRemaining", "NamespaceFinalizersRemaining"} {
		if text := message(kind); text != "" {
			left = append(left, text)
		}
	}
	if pods := v.podsIn[n.Metadata.Name]; pods > 0 {
		left = append(left, fmt.Sprintf("pods: %d", pods))
	}
	undiscovered, refused := message("NamespaceDeletionDiscoveryFailure"), message("NamespaceDeletionContentFailure")
	others := slices.DeleteFunc(slices.Clone(n.Spec.Finalizers), func(f string) bool { return f == "kubernetes" })
	switch {
	case undiscovered != "":
		return faults.Found(fault.NamespaceUndiscovered, "Kubernetes cannot list all kinds of objects: "+undiscovered, left...)
	case refused != "" && (len(left) == 0 || strings.Contains(refused, "webhook")):
		return faults.Found(fault.NamespaceRefused, "objects in the namespace cannot be deleted: "+refused, left...)
	case len(left) > 0:
		return faults.Found(fault.NamespaceNotEmpty, "the namespace has objects that are not deleted yet", left...)
	case len(others) > 0:
		return faults.Found(fault.NamespaceKept, "no controller has removed the namespace's finalizer "+others[0])
	}
	return faults.Found(fault.ControllerLate, "it is empty, and kube-controller-manager has not deleted it")
}
