// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/kube/objects"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
)

// manifests returns a step for each object of a file.
func (w world) manifests(namespace, text string) (steps []step.Step) {
	w.T.Helper()
	all, err := objects.Parse(text)
	if err != nil {
		w.T.Fatalf("%v:\n%s", err, text)
	}
	for _, o := range all {
		steps = append(steps, manifeststep.Manifest{As: server.As, APIVersion: o.APIVersion, Kind: o.Kind, Namespace: namespace, Name: o.Name, YAML: o.YAML})
	}
	return steps
}

// randomConfigMaps returns documents with text in the styles of YAML.
func randomConfigMaps(random *rand.Rand, n int) string {
	pick := func(of ...string) string { return of[random.IntN(len(of))] }
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, "---%s\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: c%d}\ndata:\n", pick("", " # next", "\n---"), i)
		fmt.Fprintf(&text, "  %s: &a %s\n  b: *a\n", pick("a", "1", "yes", "0x10"), pick(`"on"`, "2027-01-02", "1:30", "'it''s'", `"\e\t"`, "!!str 1", "ü <&>"))
		fmt.Fprintf(&text, "  c: %s\n    first\n", pick("|", "|-", "|+", ">", ">-", ">+"))
		for range random.IntN(5) {
			text.WriteString(pick("", "    run \\", "      --deeper", "    # text", "    ---", "    space ", "    \ttab") + "\n")
		}
	}
	return text.String()
}

func TestManifestsAreReadAsByKubectl(t *testing.T) {
	w := newWorld(t)
	w.kubectl("create namespace by-kubectl")
	w.kubectl("create namespace by-muster")
	for _, text := range []string{
		randomConfigMaps(rand.New(rand.NewPCG(1, 2)), 80),
		`{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "json"}, "data": {"a": "\ud83c\udf0a \/"}}`,
		"apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: &d {a: b}}\n- {apiVersion: v1, kind: ConfigMap, metadata: {name: b}, data: *d}",
		"\ufeffapiVersion: v1\r\nkind: ConfigMap\r\nmetadata: {name: windows}\r\ndata:\r\n  a: |\r\n    no last newline",
	} {
		server.Kubectl(t, text, "apply", "--server-side", "-n", "by-kubectl", "-f", "-")
		w.converge(w.manifests("by-muster", text)...)
	}
	const data = `-o=jsonpath={range .items[*]}{.metadata.name} {.data}{"\n"}{end}`
	ours := strings.Split(w.kubectl("get configmaps -n by-muster", data), "\n")
	for line := range strings.SplitSeq(w.kubectl("get configmaps -n by-kubectl", data), "\n") {
		if !slices.Contains(ours, line) {
			t.Errorf("only kubectl has created %s", line)
		}
	}
}

func TestFieldsOfTheClusterAreLeftOut(t *testing.T) {
	w := newWorld(t)
	steps := w.manifests("", `apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: exported, resourceVersion: "4711", uid: 00000000-1111-4222-8333-444444444444}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}}]}
rules: []`)
	w.converge(steps...)
	w.kubectl("wait clusterrole/exported --for=jsonpath={.rules[0].verbs[0]}")
	w.done(steps[0], true)
}
