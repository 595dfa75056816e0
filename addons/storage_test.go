// SPDX-License-Identifier: Apache-2.0

package addons_test

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/inventory"
)

// Data is on a volume where there is a StorageClass for it, and otherwise in the pod's directory.
func TestDataIsOnAVolume(t *testing.T) {
	for _, test := range []struct {
		class string
		local []string // option default of local-path; nil: it is switched off
		want  bool
	}{{"", nil, false}, {"", []string{"false"}, true}, {"", []string{"true"}, true}, {"fast", nil, true}} {
		options := map[string][]string{}
		if test.class != "" {
			options["storageClass"] = []string{test.class}
		}
		var others []inventory.Addon
		if test.local != nil {
			others = append(others, inventory.Addon{Name: "local-path", Options: map[string][]string{"default": test.local}})
		}
		for _, name := range []string{"logs", catalogue.Monitoring} {
			a := installed(t, name, options, others...)
			pod := find[*appsv1.Deployment](t, a).Spec.Template.Spec
			claimed := slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil })
			exists := slices.ContainsFunc(a.Objects, func(o addons.Object) bool {
				return o.Kind == "PersistentVolumeClaim" && strings.Contains(string(o.YAML), `storageClassName: "`+cmp.Or(test.class, "local-path"))
			})
			if claimed != test.want || exists != test.want {
				t.Errorf("%s: class %q, local-path %q: the pod has a claim: %t, and there is one: %t", name, test.class, test.local, claimed, exists)
			}
		}
	}
}
