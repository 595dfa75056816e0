// SPDX-License-Identifier: Apache-2.0

package addons_test

import (
	"slices"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/inventory"
)

// The controller waits for the kinds of the Gateway API, so it uses them only where they exist.
func TestCertManagerGateways(t *testing.T) {
	for _, c := range []struct {
		option string
		others []inventory.Addon
		want   bool
	}{{"false", nil, false}, {"true", nil, true}, {"false", []inventory.Addon{{Name: catalogue.Ingress}}, true}} {
		a := installed(t, "cert-manager", map[string][]string{"gatewayAPI": {c.option}}, c.others...)
		args := find[*appsv1.Deployment](t, a).Spec.Template.Spec.Containers[0].Args
		may := slices.ContainsFunc(find[*rbacv1.ClusterRole](t, a).Rules, func(r rbacv1.PolicyRule) bool { return slices.Contains(r.Resources, "httproutes") })
		if slices.Contains(args, "--enable-gateway-api") != c.want || may != c.want {
			t.Errorf("option %s with %v: arguments %q, rights %t", c.option, c.others, args, may)
		}
	}
}

// A webhook that does not answer blocks nothing but the objects of cert-manager.
func TestCertManagerWebhooksAreNarrow(t *testing.T) {
	a := installed(t, "cert-manager", nil)
	rules := slices.Concat(find[*admissionv1.MutatingWebhookConfiguration](t, a).Webhooks[0].Rules, find[*admissionv1.ValidatingWebhookConfiguration](t, a).Webhooks[0].Rules)
	for _, r := range rules {
		other := slices.ContainsFunc(r.APIGroups, func(group string) bool { return !strings.HasSuffix(group, "cert-manager.io") })
		if other || slices.Contains(r.Operations, admissionv1.Delete) || slices.Contains(r.Operations, admissionv1.OperationAll) {
			t.Errorf("it receives %+v", r)
		}
	}
	for _, o := range a.Objects {
		if strings.Contains(o.APIVersion, "cert-manager.io") {
			t.Errorf("%s %s cannot be applied without the webhook", o.Kind, o.Name)
		}
	}
}
