// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// shopObjects fill most of the memory of both workers with a Deployment, and have a StatefulSet on a volume of w-1.
const shopObjects = `apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 1
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: NotIn, values: [cp-1]}]}]
      containers: [{name: server, image: %[1]q, imagePullPolicy: Never, args: [netexec, --http-port=8080], resources: {requests: {memory: 600Mi}}}]
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: db}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: own
  local: {path: /srv/db}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [w-1]}]}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: server, image: %[1]q, imagePullPolicy: Never, args: [netexec, --http-port=8080], volumeMounts: [{name: data, mountPath: /data}]}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], storageClassName: own, resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {clusterIP: 10.96.0.201, selector: {app: shop}, ports: [{port: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {clusterIP: 10.96.0.202, selector: {app: db}, ports: [{port: 8080}]}
`

// shopClient asks both Services every two seconds, and logs each answer's status, which is 000 without one.
const shopClient = `while sleep 2; do curl -s -m 10 -o /dev/null -o /dev/null -w '%{http_code} %{url}\n' http://10.96.0.201:8080/hostname http://10.96.0.202:8080/hostname; done`

// openShop starts the applications and their client. w-1 gets room for few pods, so that it can be filled.
func (c *campaign) openShop(t *testing.T) {
	c.whole = strings.Replace(c.whole, "- name: w-1\n", "- name: w-1\n    kubelet: {maxPods: 9}\n", 1)
	c.addSecondWorker(t)
	c.on(t, "w-1", "mkdir -m 755 /srv/db && echo orders >/srv/db/table")
	c.kubectl(t, "apply", "-f", c.fileWith(t, fmt.Sprintf(shopObjects, c.image)))
	c.hasShop = true
	c.shopServes(t)
	c.muster(t, "bundle", "build", "--only", "restic")
	c.muster(t, "apply") // which begins the backups of the volume
	c.on(t, "cp-1", "cat >/run/client.sh <<'EOF'\n"+shopClient+"\nEOF\nsystemd-run --unit=client --property=StandardOutput=append:/run/client.log sh /run/client.sh")
}

// shopServes waits until both applications have all their pods, answer, and have their data.
func (c *campaign) shopServes(t *testing.T) {
	t.Helper()
	eventually(t, 3*time.Minute, "the applications serve", func() error {
		ready := c.run(t, "kubectl", "", "get", "deployment/shop", "statefulset/db", "-o", "jsonpath={.items[*].status.readyReplicas}")
		data := c.run(t, "kubectl", "", "exec", "db-0", "--", "cat", "/data/table")
		if ready.stdout != "2 1" || data.stdout != "orders\n" {
			return fmt.Errorf("%s\n%s", ready, data)
		}
		_, err := c.hosts.Run(t.Context(), "cp-1", "curl -fsS -m 10 http://10.96.0.201:8080/hostname && curl -fsS -m 10 http://10.96.0.202:8080/hostname")
		return err
	})
}

// failedRequests returns those of the client since the last call.
func (c *campaign) failedRequests(t *testing.T) string {
	return c.on(t, "cp-1", "grep -v ^200 /run/client.log; test -s /run/client.log || echo no requests; : >/run/client.log")
}

// oddState is a state of a healthy cluster that a gate could take for harm, or that could blind it.
type oddState struct {
	name, objects string
	// enter and leave are commands of kubectl, for a state without objects.
	enter, leave []string
}

// bystander returns a Deployment whose pods never start.
func bystander(replicas int, spec string) string {
	return fmt.Sprintf(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: bystander}, spec: {replicas: %d, selector: {matchLabels: {app: bystander}},
  template: {metadata: {labels: {app: bystander}}, spec: {terminationGracePeriodSeconds: 0, %s}}}}`, replicas, spec)
}

const fullNode = "a full node"

var oddStates = []oddState{
	{name: "a usual state"},
	{name: fullNode, objects: bystander(9, "nodeSelector: {kubernetes.io/hostname: w-1}, volumes: [{name: a, configMap: {name: missing}}], "+
		"containers: [{name: a, image: none, volumeMounts: [{name: a, mountPath: /a}]}]")},
	{name: "a tainted node", enter: []string{"taint", "node", "w-1", "only=some:NoSchedule"}, leave: []string{"taint", "node", "w-1", "only-"}},
	{name: "a failing release", objects: bystander(2, "containers: [{name: a, image: 'missing.invalid/a:1', imagePullPolicy: Never}]")},
	{name: "a dead webhook", objects: `{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: dead}, webhooks: [{
  name: dead.example.org, admissionReviewVersions: [v1], sideEffects: None, clientConfig: {service: {namespace: default, name: missing}},
  namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}]},
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}]}`},
}

// enter brings the cluster into a state, and returns the function that ends that.
func (c *campaign) enter(t *testing.T, s oddState) (leave func()) {
	if s.objects != "" {
		file := c.fileWith(t, s.objects)
		s.enter, s.leave = []string{"create", "-f", file}, []string{"delete", "-f", file}
	}
	kubectl := func(args []string) {
		eventually(t, 2*time.Minute, s.name, func() error { // the API server may be restarting
			if r := c.run(t, "kubectl", "", args...); r.code != 0 && !strings.Contains(r.stderr, "already") {
				return errors.New(r.String())
			}
			return nil
		})
	}
	if s.enter == nil {
		return func() {}
	}
	kubectl(s.enter)
	return func() { kubectl(s.leave) }
}
