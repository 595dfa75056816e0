// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
)

const standardOf = `{.metadata.labels.pod-security\.kubernetes\.io/enforce}`

// nightly returns a CronJob whose pods have a volume.
func nightly(namespace, volume string) string {
	return fmt.Sprintf(`{apiVersion: batch/v1, kind: CronJob, metadata: {name: nightly, namespace: %s}, spec: {schedule: "0 0 1 1 *", jobTemplate: {spec: {template:
  {spec: {restartPolicy: Never, containers: [{name: a, image: a}], volumes: [{name: a, %s}]} } } } } }`, namespace, volume)
}

const hostPath = "hostPath: {path: /var/log}"

func namespace(name, labels string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {%s} } }", name, labels)
}

func TestPresentWorkloadsAreAdmittedOnce(t *testing.T) {
	w := newWorld(t)
	w.create(namespace("needs", ""), nightly("needs", hostPath), namespace("modest", ""), nightly("modest", "emptyDir: {}"),
		namespace("strict", "pod-security.kubernetes.io/enforce: baseline"), nightly("strict", hostPath))
	admit := manifeststep.WorkloadsAdmitted{As: server.As, Once: true}
	if _, shown := step.Inspect(t.Context(), w.Host, admit); !strings.Contains(shown, "CronJob nightly has a hostPath volume") {
		t.Errorf("the plan shows %q", shown)
	}
	w.converge(admit)
	w.has("namespace/needs", standardOf, "privileged")
	w.has("namespace/modest", standardOf, "")
	w.has("namespace/strict", standardOf, "baseline")
	w.create(namespace("later", ""), nightly("later", hostPath))
	w.done(admit, true)
}

func TestNamespacesOfTheInventoryAreLabelled(t *testing.T) {
	m := newTeam(t)
	m.write("jobs.yaml", namespace("of-manifest", "")+"\n---\n"+nightly("of-manifest", hostPath))
	own := m.chart("own", "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: of-chart", nightly("of-chart", hostPath), nightly("of-release", hostPath))
	m.write("kinds/crds/kind.yaml", kindOf("Gadget"))
	kinds := m.chart("kinds", "{apiVersion: example.org/v1, kind: Gadget, metadata: {name: a} }", nightly("with-kinds", hostPath))
	modest := m.chart("modest", nightly("modest-release", "emptyDir: {}"))
	m.installs("manifests: [jobs.yaml]\n" + charts(own+", namespace: of-release", kinds+", namespace: with-kinds", modest+", namespace: modest-release"))
	for name, want := range map[string]string{"of-manifest": "privileged", "of-chart": "privileged", "of-release": "privileged", "with-kinds": "privileged", "modest-release": ""} {
		m.has("namespace/"+name, standardOf, want)
	}
	m.write("jobs.yaml", namespace("chosen", "")+"\n---\n"+nightly("chosen", hostPath))
	m.installs("podSecurity: {enforce: baseline}\nmanifests: [jobs.yaml]")
	m.has("namespace/chosen", standardOf, "")
}

func kindOf(kind string) string {
	return fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %ss.example.org}, spec: {group: example.org,
  scope: Namespaced, names: {kind: %s, plural: %[1]ss}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`,
		strings.ToLower(kind), kind)
}

// ownClaim does what an operator does: it creates a claim that belongs to a Database through a ConfigMap.
func (m team) ownClaim(name string) {
	const owned = "{apiVersion: v1, kind: %s, metadata: {name: %s, ownerReferences: [{apiVersion: %s, kind: %s, name: %[2]s, uid: %[5]s}]}, %[6]s}"
	uid := func(kind string) string {
		return m.kubectl("get " + kind + "/" + name + " -o jsonpath={.metadata.uid}")
	}
	m.create(fmt.Sprintf(owned, "ConfigMap", name, "example.org/v1", "Database", uid("database"), "data: {}"))
	m.create(fmt.Sprintf(owned, "PersistentVolumeClaim", name, "v1", "ConfigMap", uid("configmap"), "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"))
}

func TestOwnersOfClaimsAreDeletedOnlyWithConsent(t *testing.T) {
	m := newTeam(t)
	const database = "{apiVersion: example.org/v1, kind: Database, metadata: {name: %s} }"
	m.write("db.yaml", kindOf("Database")+"\n---\n"+fmt.Sprintf(database, "orders"))
	m.installs("manifests: [db.yaml]\n" + charts(m.chart("shop", fmt.Sprintf(database, "stock"))+", namespace: default"))
	m.ownClaim("orders")
	m.ownClaim("stock")
	m.fails(charts(m.chart("shop", setting("shop", "a"))+", namespace: default"), "the upgrade would delete the Database stock")

	all, err := manifeststep.DependentClaims(kube.Reader(t.Context(), m.Host.API, server.As))
	m.must(err)
	keeps := manifeststep.ManifestsPruned{Objects: []manifeststep.Manifest{{APIVersion: "example.org/v2", Kind: "Database", Name: "orders"}}, Releases: []string{"default/shop"}}
	if lost := keeps.Deletes(all); len(lost) > 0 {
		t.Errorf("with both owners in the inventory: %v", lost)
	}
	prune := manifeststep.ManifestsPruned{As: server.As}
	lost := prune.Deletes(all)
	if want := "[the claim default/orders, which belongs to the Database orders the claim default/stock, which belongs to the Database stock]"; fmt.Sprint(lost) != want {
		t.Fatalf("the losses are %v", lost)
	}
	m.refuses(prune, "default/orders")
	prune.Claims = lost[:1]
	m.refuses(prune, "default/stock")
	m.has("database/orders", "{.kind}", "Database")
	prune.Claims = lost
	m.converge(prune)
	m.lacks("database/orders")
	m.lacks("database/stock")
}
