// SPDX-License-Identifier: Apache-2.0

package support_test

import (
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/internal/health/support"
	"github.com/muster-project/muster/inventory"
)

// Each text with "private" has to be masked, and each one with "public" has to stay.
func TestOnlyMustersObjectsKeepTheirValues(t *testing.T) {
	var inv inventory.Inventory
	inv.Network.Manifests = []inventory.TextFile{{Text: "{apiVersion: v1, kind: ConfigMap, metadata: {name: cni}}"}}
	origins, err := support.NewOrigins(inv)
	if err != nil {
		t.Fatal(err)
	}
	for _, list := range [][2]string{
		{"Deployment", `
- metadata: {name: coredns, managedFields: [{manager: muster}, {manager: kube-controller-manager}, {manager: kubectl, subresource: scale}]}
  spec: {template: {spec: {containers: [{args: [public]}]}}}
- metadata: {name: edited, managedFields: [{manager: muster}, {manager: kubectl-set}]}
  spec: {template: {spec: {containers: [{env: [{name: public, value: private}]}]}}}
- metadata: {name: public, managedFields: [{manager: muster-manifests, fieldsV1: {private: {}}}], annotations: {name: private}}
  spec: {template: {metadata: {labels: {app: public}}, spec: {initContainers: [{image: public, command: [private], args: [private]}]}}}`},
		{"Pod", `
- metadata: {namespace: kube-system, name: coredns-1-a, labels: {pod-template-hash: "1"}, ownerReferences: [{kind: ReplicaSet, name: coredns-1, controller: true}]}
  spec: {nodeName: w-1, containers: [{env: [{value: private}]}]}
- metadata: {namespace: kube-system, name: coredns-exporter}
  spec: {nodeName: w-1, containers: [{livenessProbe: {httpGet: {path: private}}}], aFutureField: private}
  status: {containerStatuses: [{state: {terminated: {reason: public, message: private}}}]}`},
		{"ConfigMap", `
- {metadata: {name: shop}, data: {name: private, status: private}, binaryData: {a: private}}
- {metadata: {name: cni, managedFields: [{manager: muster}]}, data: {etcd: private}}
- {metadata: {name: muster-pools}, data: {format: public}}`},
		{"PersistentVolume", `[{spec: {mountOptions: [private], csi: {driver: public, volumeAttributes: {type: private}}}}]`},
		{"Node", `[{metadata: {annotations: {muster/kept: public, note: private}}, status: {conditions: [{message: public}]}}]`},
		{"ValidatingWebhookConfiguration", `[{webhooks: [{name: public, clientConfig: {url: private}}]}]`},
		{"Event", `
- {involvedObject: {kind: Pod, namespace: kube-system, name: coredns-1-a}, message: public}
- {involvedObject: {kind: Pod, namespace: shop, name: coredns-1-a}, reason: public, message: private}
- {involvedObject: {kind: Pod, namespace: kube-system, name: coredns-exporter}, message: private}`},
	} {
		kind, items := list[0], list[1]
		text, err := yaml.YAMLToJSON([]byte("items: " + items))
		if err != nil {
			t.Fatal(err)
		}
		got, err := origins.Reduce(kind, text)
		if err != nil || strings.Contains(string(got), "private") || strings.Count(string(got), "public") != strings.Count(items, "public") {
			t.Errorf("%s: %s, %v", kind, got, err)
		}
	}
	if got := origins.Pods("w-1"); !slices.Equal(got, []string{"coredns-1-a"}) {
		t.Errorf("the logs of %v are read", got)
	}
}
