// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"fmt"
	"path/filepath"
	"testing"
)

// workload has a ServiceAccount of its own name. Its pods never start, as there is no kubelet.
func workload(name, spec string) string {
	return fmt.Sprintf(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: %[1]s}, spec: {%[2]s, selector: {matchLabels: {app: %[1]s}},
 template: {metadata: {labels: {app: %[1]s}}, spec: {serviceAccountName: %[1]s, containers: [{name: main, image: none}]}}}}`, name, spec)
}

func TestDirectoryIsOneUnit(t *testing.T) {
	m := newTeam(t)
	m.write("app/a.json", `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": "last"}}`)
	m.write("app/b.yml", "apiVersion: units.example.org/v1\nkind: Part\nmetadata: {name: b}")
	m.write("app/c.yaml", "# switched off")
	m.write("app/README.md", "not a manifest")
	m.write("app/below/d.yaml", "not read")
	m.write("app/y.yaml", definition("parts", "units.example.org", "Part"))
	m.write("app/z.yaml", "apiVersion: v1\nkind: Namespace\nmetadata: {name: last}")
	m.installs("manifests: [app/]")
	m.kubectl("diff --server-side -f", filepath.Join(m.dir, "app"))
}

func TestWorkloadNeedsALaterFile(t *testing.T) {
	m := newTeam(t)
	m.write("a.yaml", workload("early", "replicas: 1"))
	m.write("b.yaml", "{apiVersion: v1, kind: ServiceAccount, metadata: {name: early}}")
	m.write("c.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: early}}")
	m.must(m.steps("manifests: [a.yaml]")[1].Do(t.Context(), m.Host))
	m.kubectl("wait deployment/early --for=condition=ReplicaFailure")
	m.fails("manifests: [a.yaml]", `serviceaccount "early" not found`)
	m.fails("manifests: [a.yaml, b.yaml, c.yaml]", "Deployment default/early (0 of 1)")
	m.kubectl("get serviceaccount/early")
	m.lacks("configmap/early")
}

func TestReplicasOfAnAutoscalerStay(t *testing.T) {
	m := newTeam(t)
	m.write("a.yaml", workload("scaled", "replicas: 2, paused: true"))
	m.installs("manifests: [a.yaml]")
	m.kubectl("autoscale deployment/scaled --min=5 --max=9")
	m.kubectl("wait deployment/scaled --for=jsonpath={.spec.replicas}=5 --timeout=2m")
	if changed, err := m.apply("manifests: [a.yaml]"); len(changed) > 0 || err != nil {
		t.Errorf("changed %v: %v", changed, err)
	}
	m.kubectl("delete hpa/scaled")
	m.installs("manifests: [a.yaml]")
	m.kubectl("wait deployment/scaled --for=jsonpath={.spec.replicas}=2")
}
