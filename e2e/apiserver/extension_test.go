// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/controlplane"
)

// An extension API server is not ready until it has listed the parameters of all admission policies.
func TestExtensionServersReadParametersOfPolicies(t *testing.T) {
	const role = "clusterrole/system:auth-delegator"
	w := newWorld(t)
	w.kubectl("create clusterrolebinding extension --clusterrole system:auth-delegator --user extension")
	w.kubectl("patch "+role+" --type=json -p", `[{op: add, path: /rules/-, value: {apiGroups: [""], resources: [pods], resourceNames: [theirs], verbs: [get]}}]`)
	before := w.kubectl("get " + role + " -o=jsonpath={.rules[*]}")

	tasks, err := controlplane.Phase{}.Plan(phasestest.Cluster(t, phasestest.OneAndTwo()...))
	if err != nil {
		t.Fatal(err)
	}
	var kinds []string
	for _, task := range tasks {
		for _, s := range task.Steps {
			switch s := s.(type) {
			case apistep.Permission:
				s.As = server.As
				w.converge(s)
			case step.Object:
				kinds = append(kinds, parameterKinds(t, s)...)
			}
		}
	}

	if len(kinds) == 0 {
		t.Fatal("no policy has a parameter")
	}
	for _, kind := range kinds {
		w.kubectl("auth can-i --as extension --all-namespaces list " + kind)
		w.kubectl("auth can-i --as extension --all-namespaces watch " + kind)
	}
	if after := w.kubectl("get " + role + " -o=jsonpath={.rules[*]}"); !strings.HasPrefix(after, before) {
		t.Errorf("the role had the rules %s, and now has %s", before, after)
	}
}

// parameterKinds returns the kind of the parameter, if the object is an admission policy that has one.
func parameterKinds(t *testing.T, o step.Object) []string {
	var policy struct {
		Spec struct{ ParamKind *admissionv1.ParamKind }
	}
	if err := yaml.Unmarshal([]byte(o.YAML), &policy); err != nil {
		t.Fatal(err)
	}
	if policy.Spec.ParamKind == nil {
		return nil
	}
	return []string{strings.ToLower(policy.Spec.ParamKind.Kind)}
}
