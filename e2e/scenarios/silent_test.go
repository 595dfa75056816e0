// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/pki"
)

// admitBy has the Service policy decide on all writes of a resource.
func (u *user) admitBy(t *testing.T, resource string, ca []byte) {
	u.kubectl(t, "apply", "-f", u.fileWith(t, fmt.Sprintf(`apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: policy}
webhooks:
- name: policy.example.org
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: {service: {namespace: default, name: policy, path: /%s}, caBundle: %q}
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [%[1]s]}]
`, resource, base64.StdEncoding.EncodeToString(ca))))
}

func (u *user) workingWebhook(t *testing.T) {
	tls := etcdtest.NewCA(t).Issue(t, "policy", pki.EtcdServer("policy.default.svc"))
	ca, err := os.ReadFile(tls.CA)
	must(t, err)
	u.kubectl(t, "create", "secret", "tls", "policy", "--cert", tls.Cert, "--key", tls.Key)
	u.kubectl(t, "apply", "-f", "testdata/slips-webhook.yaml")
	u.admitBy(t, "configmaps", ca)
	u.webhookAnswers(t)
}

func (u *user) webhookAnswers(t *testing.T) {
	eventually(t, time.Minute, "the webhook answers", func() error {
		r := u.run(t, "kubectl", "", "create", "configmap", "denied", "--dry-run=server", "--from-literal=webhook-e2e-test=webhook-disallow")
		if !strings.Contains(r.stderr, "denied the request") {
			return errors.New(r.String())
		}
		return nil
	})
}

func (u *user) deadWebhook(t *testing.T) {
	u.admitBy(t, "pods", nil)
	list := u.remedy(t, `failed calling webhook "policy.example.org"`, "status")
	u.kubectl(t, "delete", u.kubectl(t, append(list[1:], "-o", "name")...))
	u.muster(t, "status")
}

func (u *user) idleScheduler(t *testing.T) {
	u.on(t, "cp-1", "systemctl kill --signal=STOP kube-scheduler")
	u.on(t, "cp-1", strings.Join(u.remedy(t, "kube-scheduler.service is frozen", "status"), " "))
	u.muster(t, "status")
	if left := u.kubectl(t, "get", "pods,replicasets", "-A", "-l", "muster/test", "-o", "name"); left != "" {
		t.Errorf("status has left %s", left)
	}
}

// deletedNode has the Node return by a restart of its services, and by the remedy of status.
func (u *user) deletedNode(t *testing.T) {
	u.kubectl(t, "delete", "node", "w-1")
	u.on(t, "w-1", "systemctl restart kubelet")
	u.kubectl(t, "wait", "node/w-1", "--for=create", "--timeout=2m")
	u.on(t, "w-1", "systemctl restart flanneld")
	u.muster(t, u.remedy(t, "outside the subnet of their node", "status")[1:]...)
	u.runsAgain(t, time.Minute)

	u.kubectl(t, "delete", "node", "w-1")
	u.muster(t, u.remedy(t, "has no node w-1", "status")[1:]...)
	u.runsAgain(t, time.Minute)
	u.sampleAnswers(t, "cp-1", "10.77.0.11")
}

// largePods has more bytes of pods than one answer may have.
func (u *user) largePods(t *testing.T) {
	var pods strings.Builder
	for i := range 150 {
		fmt.Fprintf(&pods, `{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "large-%d", "labels": {"app": "large"}, "annotations": {"note": %q}},
			"spec": {"schedulerName": "none", "containers": [{"name": "main", "image": "none"}]}}`, i, strings.Repeat("x", 200_000))
	}
	u.kubectl(t, "create", "--validate=false", "-f", u.fileWith(t, pods.String()))
	u.muster(t, "rolling", "--no-drain", "w-1", "--", "true")
	u.kubectl(t, "delete", "pods", "--selector=app=large", "--wait=false")
}

// fillEtcd exceeds a quota of 32 MiB with ConfigMaps that have the label app=large.
func (u *user) fillEtcd(t *testing.T) {
	object := `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "large-", "labels": {"app": "large"}}, "data": {"text": "` + strings.Repeat("x", 900_000) + `"}}`
	if r := u.run(t, "kubectl", "", "create", "--validate=false", "-f", u.fileWith(t, strings.Repeat(object, 42))); !strings.Contains(r.stderr, "database space exceeded") {
		t.Fatal(r)
	}
}

// fullEtcd reaches the quota twice: with objects that are deleted, and with objects that are needed.
func (u *user) fullEtcd(t *testing.T) {
	u.fillEtcd(t)
	defrag := u.remedy(t, "has the alarm NOSPACE", "status")[1:]
	u.kubectl(t, "delete", "configmaps", "-l", "app=large", "--wait=false")
	t.Log(u.muster(t, defrag...))
	u.runsAgain(t, time.Minute)

	u.fillEtcd(t)
	u.refused(t, "raise `etcd.quota` in the inventory and run `muster apply`", "status")
	u.edit(t, "quota: 32Mi", "quota: 1Gi")
	t.Log(u.muster(t, "apply"))
	u.runsAgain(t, time.Minute)
}

// rewoundMember returns a member of etcd to an older copy of its data, as a snapshot of its machine does.
func (u *user) rewoundMember(t *testing.T) {
	u.on(t, "w-2", "systemctl stop etcd && cp -a /var/lib/etcd/member /root/ && systemctl start etcd")
	u.muster(t, "status") // which writes
	u.on(t, "w-2", "systemctl stop etcd && rm -r /var/lib/etcd/member && mv /root/member /var/lib/etcd/ && systemctl start --no-block etcd")
	u.runsAgain(t, time.Minute)
	u.on(t, "w-2", "test -d /var/lib/etcd/member.damaged-*")
}
