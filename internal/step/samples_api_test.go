// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/manifeststep"
)

const (
	kubeletCert = "/var/lib/kubelet/pki/kubelet-client-current.pem"
	configMaps  = "/api/v1/namespaces/kube-system/configmaps"
	nodePath    = "/api/v1/nodes/w-1"
	rolloutPath = "/apis/apps/v1/namespaces/kube-system/deployments/coredns"

	daemonSetPath = "/apis/apps/v1/namespaces/metallb-system/daemonsets/speaker"
)

var admin = kube.Credentials{Server: "https://127.0.0.1:6443", CA: pkiDir + "/ca.crt", Cert: pkiDir + "/admin.crt", Key: pkiDir + "/admin.key"}

func silentAPI(w world) { w.API.Fail = errSilent }

func apiSamples() []sample {
	return []sample{
		{
			kind: "object",
			make: func(world) step.Step {
				return step.Object{As: admin, Path: configMaps, Name: "muster-hosts", YAML: "apiVersion: v1\nkind: ConfigMap\ndata: {w-1: 10.0.0.21}\n"}
			},
			corrupt: map[string]func(world){
				"value": func(w world) { w.API.Set(configMaps+"/muster-hosts", "10.0.0.66", "data", "w-1") },
			},
			silence: silentAPI,
		},
		{
			kind: "entries",
			make: func(world) step.Step {
				return apistep.Entries{As: admin, Path: configMaps, Name: "muster-hosts", Data: map[string]string{"w-1": "10.0.0.21", "w-2": "10.0.0.22"}}
			},
			corrupt: map[string]func(world){
				"value": func(w world) { w.API.Set(configMaps+"/muster-hosts", "10.0.0.66", "data", "w-1") },
			},
			silence: silentAPI,
		},
		{
			kind: "permission",
			make: func(w world) step.Step {
				w.API.Add(kube.ClusterRoles+"/theirs", "rules: [{nonResourceURLs: [/metrics], verbs: [get]}]\n")
				return apistep.Permission{As: admin, Role: "theirs", Rule: apistep.PolicyRule{APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"list"}}}
			},
			corrupt: map[string]func(world){
				"limited to a name": func(w world) {
					w.API.Add(kube.ClusterRoles+"/theirs", "rules: [{apiGroups: [''], resources: [pods], resourceNames: [a], verbs: [list]}]\n")
				},
			},
			silence: silentAPI,
		},
		{
			kind: "manifest",
			make: func(w world) step.Step {
				w.API.Put("/apis/example.org/v1", `{"resources": [{"name": "nets/status", "kind": "Net", "namespaced": true}, {"name": "nets", "kind": "Net", "namespaced": true}]}`)
				return manifeststep.Manifest{As: admin, APIVersion: "example.org/v1", Kind: "Net", Name: "a", YAML: "spec: {size: 1}\n"}
			},
			corrupt: map[string]func(world){
				"value": func(w world) { w.API.Set("/apis/example.org/v1/namespaces/default/nets/a", 2, "spec", "size") },
			},
			silence: silentAPI,
		},
		{
			kind:    "ready",
			make:    func(world) step.Step { return apistep.Ready{As: admin, Path: "/readyz", Timeout: time.Minute} },
			fulfil:  func(w world) { w.API.Put("/readyz", "ok") },
			silence: silentAPI,
		},
		{
			kind: "node-ready",
			make: func(w world) step.Step {
				w.API.Put(nodePath, `{"status":{"conditions":[{"type":"Ready","status":"False","reason":"KubeletNotReady","message":"no CNI"}]}}`)
				return apistep.NodeReady{As: kube.Credentials{Cert: kubeletCert}, Node: "w-1", Condition: "Ready", Timeout: time.Minute}
			},
			fulfil: func(w world) {
				w.Write(kubeletCert, 0o600, "")
				w.API.Put(nodePath, `{"status":{"conditions":[{"type":"DiskPressure","status":"False"},{"type":"Ready","status":"True"}]}}`)
			},
			corrupt: map[string]func(world){
				"not ready":     func(w world) { w.API.Put(nodePath, `{"status":{"conditions":[{"type":"Ready","status":"Unknown"}]}}`) },
				"no conditions": func(w world) { w.API.Put(nodePath, `{}`) },
			},
			silence: silentAPI,
		},
		{
			kind: "node-ready",
			make: func(w world) step.Step {
				w.Write(kubeletCert, 0o600, "")
				w.API.Put(nodePath, `{"spec":{}}`)
				return apistep.NodeReady{As: kube.Credentials{Cert: kubeletCert}, Node: "w-1", Timeout: time.Minute}
			},
			fulfil:  func(w world) { w.API.Put(nodePath, `{"spec":{"podCIDR":"10.244.1.0/24"}}`) },
			silence: func(w world) { w.Remove(kubeletCert) },
		},
		{
			kind: "rollout",
			make: func(w world) step.Step {
				w.API.Put(rolloutPath, `{"status":{"availableReplicas":1}}`)
				return apistep.Rollout{As: admin, Namespace: "kube-system", Name: "coredns", Min: 2, Timeout: time.Minute}
			},
			fulfil:  func(w world) { w.API.Put(rolloutPath, `{"status":{"availableReplicas":2}}`) },
			corrupt: map[string]func(world){"none": func(w world) { w.API.Put(rolloutPath, `{"status":{}}`) }},
			silence: func(w world) { w.API.Put(rolloutPath, `{"status":`) },
		},
		{
			kind: "rollout",
			make: func(w world) step.Step {
				w.API.Put(daemonSetPath, `{"status":{"desiredNumberScheduled":3}}`)
				return apistep.Rollout{As: admin, Namespace: "metallb-system", Name: "speaker", DaemonSet: true, Min: 1, Timeout: time.Minute}
			},
			fulfil: func(w world) {
				w.API.Put(daemonSetPath, `{"status":{"desiredNumberScheduled":3,"updatedNumberScheduled":3,"numberAvailable":1}}`)
			},
			silence: func(w world) { w.API.Put(daemonSetPath, `{"status":`) },
		},
		{
			kind: "no-object",
			make: func(w world) step.Step {
				old := step.Object{As: admin, Path: configMaps, Name: "old", YAML: "apiVersion: v1\nkind: ConfigMap\n"}
				if err := old.Do(context.Background(), w.Host); err != nil {
					w.T.Fatal(err)
				}
				return step.NoObject{As: admin, Path: configMaps, Name: "old"}
			},
			silence: silentAPI,
		},
		identitySample(),
		taintsSample(),
	}
}

// servingSamples are the two steps about the certificate that a kubelet shows.
func servingSamples() []sample {
	const ca, cert = pkiDir + "/kubelet-serving-ca.crt", step.KubeletServingCert
	from := func(authority pki.CA) func(world) {
		return func(w world) {
			certify(w, cert, pki.Request{Name: "serving", CA: authority, CommonName: "system:node:w-1", Usages: []pki.Usage{pki.ServerAuth}, Validity: time.Hour})
		}
	}
	trusted := func(w world) { trustIn(w, pki.KubeletServing, ca) }
	early := func(w world) { whileAhead(w, from(pki.KubeletServing)) }
	return []sample{
		{
			kind: "serving-from",
			make: func(w world) step.Step {
				trusted(w)
				from(pki.Kubernetes)(w) // as clusters of earlier versions have it
				return certstep.ServingFrom{CAPath: ca}
			},
			follows: from(pki.KubeletServing),
			corrupt: map[string]func(world){
				"truncated":     func(w world) { truncate(w, cert) },
				"not valid yet": early,
				"other CA": func(w world) {
					w.Upstream.NewCA(pki.KubeletServing)
					trusted(w)
				},
			},
			silence: func(w world) { w.Remove(ca) },
		},
		{
			kind: "serves",
			make: func(w world) step.Step {
				trusted(w)
				from(pki.Kubernetes)(w)
				return certstep.Serves{CAPath: ca, Timeout: time.Minute}
			},
			fulfil: from(pki.KubeletServing),
			corrupt: map[string]func(world){
				"gone": func(w world) { w.Remove(cert) }, "other CA": from(pki.Etcd), "expired": func(w world) { w.Clock = w.Clock.Add(2 * time.Hour) },
				"not valid yet": early,
			},
			silence: func(w world) { w.Remove(ca) },
		},
	}
}

// whileAhead calls sign while the clock is two days ahead.
func whileAhead(w world, sign func(world)) {
	w.Clock = w.Clock.Add(48 * time.Hour)
	sign(w)
	w.Clock = w.Clock.Add(-48 * time.Hour)
}

func identitySample() sample {
	const ca, config = pkiDir + "/ca.crt", "/etc/kubernetes/kubelet.conf"
	return sample{
		kind: "identity",
		make: func(w world) step.Step {
			trust(w, ca)
			w.Write(kubeletCert, 0o600, "of another cluster")
			return certstep.Identity{Request: pki.Kubelet("cp-1"), Server: "https://10.0.0.11:6443", CAPath: ca, Config: config}
		},
		corrupt: map[string]func(world){
			"gone":            func(w world) { w.Remove(kubeletCert) },
			"not valid yet":   func(w world) { whileAhead(w, func(w world) { certify(w, kubeletCert, pki.Kubelet("cp-1")) }) },
			"truncated":       func(w world) { truncate(w, kubeletCert) },
			"expired":         func(w world) { w.Clock = w.Clock.Add(2 * pki.LeafValidity) },
			"no kubeconfig":   func(w world) { w.Remove(config) },
			"of another node": func(w world) { certify(w, kubeletCert, pki.Kubelet("w-2")) },
			"other server":    func(w world) { w.Write(config, 0o600, strings.Replace(w.Read(config), "10.0.0.11", "10.0.0.12", 1)) },
			"other CA": func(w world) {
				w.Upstream.NewCA(pki.Kubernetes)
				trust(w, ca)
			},
		},
		silence: loop(kubeletCert),
	}
}
