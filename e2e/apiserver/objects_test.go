// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"fmt"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/manifeststep"
)

const configMaps = "/api/v1/namespaces/default/configmaps"

func TestObject(t *testing.T) {
	w := newWorld(t)
	web := step.Object{As: server.As, Path: "/apis/apps/v1/namespaces/default/deployments", Name: "web", YAML: `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web},
  spec: {replicas: 2, selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: c, image: i}]}}}}`}
	w.converge(web)
	w.kubectl("label deployment/web team=theirs")
	w.done(web, true)
	w.kubectl("scale deployment/web --replicas=0")
	w.converge(web)
	w.has("deployment/web", "{.spec.replicas} {.metadata.labels.team}", "2 theirs")
	w.converge(step.NoObject{As: server.As, Path: web.Path, Name: web.Name})
	w.lacks("deployment/web")
}

func TestEntries(t *testing.T) {
	w := newWorld(t)
	for _, key := range []string{"a", "b"} {
		w.converge(apistep.Entries{As: server.As, Path: configMaps, Name: "entries", Data: map[string]string{key: "1"}})
	}
	w.has("configmap/entries", "{.data}", `{"a":"1","b":"1"}`)
}

func TestPruned(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"wanted", "former", "foreign"} {
		w.kubectl("create configmap " + name)
	}
	w.kubectl("label configmap wanted former " + step.PrunedLabel + "=true")
	w.converge(step.Pruned{As: server.As, Path: configMaps, Wanted: []string{"wanted"}})
	w.has("configmap wanted former foreign", "{.items[*].metadata.name}", "wanted foreign")
}

func definition(plural, group, kind string) string {
	return fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %[1]s.%[2]s}, spec: {group: %[2]s, scope: Namespaced,
  names: {plural: %[1]s, kind: %[3]s}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`, plural, group, kind)
}

func TestManifests(t *testing.T) {
	w := newWorld(t)
	widget := func(name string) manifeststep.Manifest {
		return manifeststep.Manifest{As: server.As, APIVersion: "example.org/v1", Kind: "Widget", Name: name, File: "a.yaml",
			YAML: "apiVersion: example.org/v1\nkind: Widget\nmetadata: {name: " + name + ", labels: {a: b}}"}
	}
	w.converge(manifeststep.Manifest{As: server.As, APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition", Name: "widgets.example.org", File: "a.yaml",
		YAML: definition("widgets", "example.org", "Widget")}, widget("former"), widget("kept"), widget("shared"))
	server.Kubectl(t, widget("shared").YAML, "apply", "--server-side", "-f", "-")
	w.converge(manifeststep.ManifestsPruned{As: server.As, Objects: []manifeststep.Manifest{widget("kept")}})
	w.has("widgets", "{.items[*].metadata.name}", "kept shared")
}

func TestAddonIsSwitchedOff(t *testing.T) {
	w := newWorld(t)
	w.kubectl("create configmap theirs")
	w.refuses(manifeststep.AddonObjects{As: server.As, Addon: "a", Objects: []string{configMaps + "/theirs"}}, "theirs")

	const kind = "challenges.acme.cert-manager.io"
	w.converge(
		manifeststep.AddonObjects{As: server.As, Addon: "a", Objects: []string{kube.Definitions + "/" + kind, "/apis/metallb.io/v1beta1/namespaces/default/ipaddresspools/p"}},
		step.Object{As: server.As, Path: kube.Definitions, Name: kind, YAML: definition("challenges", "acme.cert-manager.io", "Challenge")},
		manifeststep.Manifest{As: server.As, APIVersion: "acme.cert-manager.io/v1", Kind: "Challenge", Name: "c",
			YAML: "{apiVersion: acme.cert-manager.io/v1, kind: Challenge, metadata: {name: c, finalizers: [example.org/held]}}"},
	)
	w.create("{apiVersion: v1, kind: Service, metadata: {name: balanced, annotations: {metallb.io/ip-allocated-from-pool: p}}, spec: {type: LoadBalancer, ports: [{port: 80}]}}")
	w.setStatus("service/balanced", "{loadBalancer: {ingress: [{ip: 192.0.2.1}]}}")

	w.converge(manifeststep.AddonsOff{As: server.As})
	w.has("service/balanced", "{.status.loadBalancer.ingress}{.metadata.annotations}", "")
	w.has("challenge/c", "{.kind}{.metadata.deletionTimestamp}", "Challenge")
	w.converge(manifeststep.AddonPruned{As: server.As, Addon: "a", DeleteData: true})
	w.kubectl("wait --for=delete crd/" + kind)
}

func TestAddonClaim(t *testing.T) {
	w := newWorld(t)
	w.create("{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: disks}, provisioner: example.org/disks, allowVolumeExpansion: true}",
		`{apiVersion: v1, kind: PersistentVolume, metadata: {name: disk},
  spec: {storageClassName: disks, capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], local: {path: /data},
    nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [left]}]}]}}}}`)
	claim := manifeststep.AddonClaim{As: server.As, Addon: "logs", Class: "disks", Size: "1Gi",
		YAML: "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: logs}, spec: {storageClassName: disks, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}"}
	const object = "-n kube-system pvc/logs"
	w.converge(claim)
	w.kubectl("wait --for=jsonpath={.status.phase}=Bound " + object)
	claim.Size = "2Gi"
	w.converge(claim)
	w.has(object, "{.spec.resources.requests.storage}", "2Gi")
	w.converge(manifeststep.NoAddonClaims{As: server.As, Node: "left", Timeout: time.Minute})
	w.lacks(object)
}

func TestDroppedEntryLeavesNoManager(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"stays", "leaves"} {
		text := "{apiVersion: v1, kind: ConfigMap, metadata: {name: hosts}, data: {" + name + ": address}}"
		w.converge(step.Object{As: server.As, Path: kube.SystemConfigMaps, Name: "hosts", YAML: text, Manager: name})
	}
	w.converge(apistep.Entries{As: server.As, Path: kube.SystemConfigMaps, Name: "hosts", Drop: []string{"leaves"}})
	if got := w.kubectl("get -n kube-system configmap/hosts --show-managed-fields -o jsonpath={..manager}"); got != "stays" {
		t.Errorf("the managers are %s", got)
	}
}
