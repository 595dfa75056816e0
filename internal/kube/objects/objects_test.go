// SPDX-License-Identifier: Apache-2.0

package objects_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/kube/objects"
)

func TestParse(t *testing.T) {
	const text = `---
# Source: cilium/templates/empty.yaml
---
apiVersion: v1
kind: ConfigMap
metadata: {name: cilium-config, namespace: kube-system}
data: {enable-ipv4: "true", script: "a\nb"}
---
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: calico-system}}
- apiVersion: operator.tigera.io/v1
  kind: Installation
  metadata: {name: default}
---
`
	all, err := objects.Parse(text)
	var names []string
	for _, o := range all {
		names = append(names, strings.Join([]string{o.APIVersion, o.Kind, o.Namespace, o.Name}, " "))
	}
	want := []string{"v1 ConfigMap kube-system cilium-config", "v1 Namespace  calico-system", "operator.tigera.io/v1 Installation  default"}
	if err != nil || !slices.Equal(names, want) {
		t.Fatalf("got %q, %v", names, err)
	}
	if !strings.Contains(all[0].YAML, `enable-ipv4: "true"`) || strings.Contains(all[0].YAML, "---") {
		t.Errorf("the document is another one now:\n%s", all[0].YAML)
	}
	if again, err := objects.Parse(all[2].YAML); err != nil || len(again) != 1 || again[0].Name != "default" {
		t.Errorf("an item of a list: %+v, %v", again, err)
	}
}

func TestParseRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"kind: Pod\nmetadata: {name: x}\n":                                           "document 1: no apiVersion",
		"apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n":         "it is a kustomization",
		"apiVersion: v1\nkind: A\nmetadata: {name: a}\ndepth: {{ .Values.depth }}\n": "document 1: ",
		"a: [\n":       "document 1: yaml: ",
		"\n---\n- a\n": "document 1: ",
		"kind: List\nitems: [{kind: Pod, apiVersion: v1}]\n": "document 1: item 1: no apiVersion",
	} {
		if _, err := objects.Parse(text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

// An object that is dropped without an error would be pruned from the cluster.
func TestParseDropsNoObject(t *testing.T) {
	const a, b = "apiVersion: v1\nkind: A\nmetadata: {name: a}\n", "{apiVersion: v1, kind: B, metadata: {name: b}}\n"
	for _, text := range []string{a + "--- " + b, strings.ReplaceAll(a+"---\n"+b, "\n", "\r"), b + "---\n" + a} {
		if all, err := objects.Parse(text); len(all) != 2 {
			t.Errorf("%q: %d objects, %v", text, len(all), err)
		}
	}
	if _, err := objects.Parse(a + a); err == nil {
		t.Error("two objects without a separator are accepted")
	}
}
