// SPDX-License-Identifier: Apache-2.0

package stuck

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
)

// apiService has the used fields of an APIService.
type apiService struct {
	Metadata kube.ManagedMeta
	Spec     struct{ Service *kube.ManagedMeta }
	Status   struct{ Conditions kube.Conditions }
}

// apiServices finds APIs of other programs that do not answer. As long as there is one, Kubernetes
// deletes no namespace.
func (v *view) apiServices(ctx context.Context) error {
	all, err := objects.List[apiService](ctx, v, kube.APIServices, nil)
	for _, a := range all {
		available := a.Status.Conditions.Of("Available")
		if a.Spec.Service == nil || available.Status != "False" {
			continue
		}
		v.found(object("apiservice", a.Metadata), faults.Found(fault.APIUnavailable, fmt.Sprintf("Service %s, which serves it, does not answer: %s", a.Spec.Service, available.Message)),
			map[string]string{"SERVICE": a.Spec.Service.String()})
	}
	return err
}

// webhookConfiguration has the used fields of the two kinds of webhook configurations.
type webhookConfiguration struct {
	Metadata kube.ManagedMeta
	Webhooks []struct {
		Name, FailurePolicy string
		ClientConfig        struct{ Service *kube.ManagedMeta }
		Rules               []struct{ Operations, Resources []string }
	}
}

// webhooks finds webhooks without a program, because of which the API server refuses changes.
func (v *view) webhooks(ctx context.Context) error {
	var errs []error
	serves := map[string]bool{}
	for _, kind := range []string{"validatingwebhookconfiguration", "mutatingwebhookconfiguration"} {
		all, err := objects.List[webhookConfiguration](ctx, v, kube.Group("admissionregistration.k8s.io/v1")+"/"+kind+"s", nil)
		errs = append(errs, err)
		for _, c := range all {
			for _, w := range c.Webhooks {
				to := w.ClientConfig.Service
				if to == nil || w.FailurePolicy == "Ignore" {
					continue
				}
				if _, known := serves[to.String()]; !known {
					serves[to.String()], err = v.serves(ctx, *to)
					errs = append(errs, err)
				}
				if serves[to.String()] {
					continue
				}
				var refuses []string
				for _, r := range w.Rules {
					refuses = append(refuses, strings.Join(r.Operations, "|")+" of "+strings.Join(r.Resources, ", "))
				}
				v.found(object(kind, c.Metadata), faults.Found(fault.WebhookUnavailable, fmt.Sprintf("Service %s has no endpoint for webhook %s, so the API server refuses the requests that the webhook should check",
					to, w.Name), refuses...), map[string]string{"SERVICE": to.String()})
			}
		}
	}
	return errors.Join(errs...)
}

// serves reports whether a Service has an endpoint, or whether that is not known.
func (v *view) serves(ctx context.Context, s kube.ManagedMeta) (bool, error) {
	all, err := objects.List[service.Slice](ctx, v, kube.In(kube.EndpointSlices, s.Namespace),
		url.Values{"labelSelector": {"kubernetes.io/service-name=" + s.Name}})
	return err != nil || slices.ContainsFunc(all, func(one service.Slice) bool {
		return slices.ContainsFunc(one.Endpoints, func(e service.SliceEndpoint) bool { return e.Conditions.Ready == nil || *e.Conditions.Ready })
	}), err
}
