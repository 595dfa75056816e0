// SPDX-License-Identifier: Apache-2.0

package facts_test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/templates"
)

func TestKubeadm(t *testing.T) {
	w := steptest.New(t)
	for _, program := range []string{"systemctl", "nft", "iptables", "iptables-save", "ip6tables-save"} {
		w.Exec.Programs[program] = func(context.Context, io.Reader, []string) (string, error) { return "7\n", nil }
	}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	public, _ := pki.EncodePublicKey(key)
	for path, text := range map[string]string{
		facts.KubeadmFlags: "", "/etc/systemd/system/kubelet.service": "", "/proc/7/cmdline": "kubelet\x00--v\x002\x00--node-labels=a=b\x00--node-labels=c=d\x00",
		templates.KubeletConfigPath:                     "clusterDNS: [10.96.0.10]\nlogging: {verbosity: 0}\nmemorySwap: {}\n",
		"/etc/kubernetes/manifests/kube-apiserver.yaml": "spec: {containers: [{image: 'r:5000/a:v1.37.1@sha256:1', command: [a, --encryption-provider-config=/etc/keys]}]}",
		"/etc/kubernetes/manifests/vip.yaml":            "", "/etc/kubernetes/manifests/.kubelet-keep": "",
		"/etc/keys":                     "resources: [{resources: [secrets], providers: [{aescbc: {keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]}]",
		templates.ContainerdConfigPath:  "imports = ['conf.d/*.toml']\n[plugins.'cri'.registry.configs.'r'.auth]\npassword = 'hunter2'\n",
		"/etc/containerd/conf.d/a.toml": "root = '/data'\n",
		"/etc/kubernetes/pki/sa.pub":    string(public),
		"/etc/kubernetes/pki/sa.key":    string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
	} {
		w.Write(path, 0o600, text)
	}
	if err := w.Units.Restart(t.Context(), "kubelet.service"); err != nil {
		t.Fatal(err)
	}
	k := facts.Gather(t.Context(), w.Host).Kubeadm
	for what, pair := range map[string][2]any{
		"arguments":  {k.Arguments["kubelet"], map[string]string{"v": "2", "node-labels": "a=b,c=d"}},
		"version":    {k.APIServerTag, "v1.37.1"},
		"other pods": {k.OtherPods, []string{"/etc/kubernetes/manifests/vip.yaml"}},
		"kubelet":    {k.Kubelet, map[string]string{"clusterDNS": "10.96.0.10", "logging.verbosity": "0"}},
		"imported":   {k.Containerd["root"], "/data"},
		"keys":       {k.Encryption.Keys, []string{"aescbc:a"}},
		"RSA":        {k.Authorities[pki.ServiceAccounts] != "", true},
		"no CA":      {k.Unusable[0], "/etc/kubernetes/pki/ca.key: it is missing"},
	} {
		if !reflect.DeepEqual(pair[0], pair[1]) {
			t.Errorf("%s: got %v, want %v", what, pair[0], pair[1])
		}
	}
	if text, _ := json.Marshal(k); strings.Contains(string(text), "hunter2") || strings.Contains(string(text), "MDEy") {
		t.Errorf("it has a secret: %s", text)
	}

	w.Write(facts.ClusterFile, 0o644, "cluster: demo\n")
	if f := facts.Gather(t.Context(), w.Host); f.Kubeadm != nil {
		t.Error("an adopted host counts as one of kubeadm")
	}
	w.Write(templates.AdoptingPath, 0o644, "")
	if f := facts.Gather(t.Context(), w.Host); f.Kubeadm == nil || !f.Adopting {
		t.Error("an interrupted adoption is not found")
	}
}
