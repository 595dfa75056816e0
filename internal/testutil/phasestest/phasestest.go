// SPDX-License-Identifier: Apache-2.0

// Package phasestest has what tests of phases plan from: a bundle without
// content and inventories of the usual clusters.
package phasestest

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
)

// Bundle is a catalogue of artifacts whose files nobody can open.
type Bundle map[string]bundle.Artifact

var _ phases.Artifacts = Bundle{}

// Lookup finds an artifact.
func (b Bundle) Lookup(name string) (bundle.Artifact, error) {
	a, ok := b[name]
	if !ok {
		return a, fmt.Errorf("the bundle has no artifact %s", name)
	}
	return a, nil
}

// KubernetesPrograms are what an official release has as files of their own.
func KubernetesPrograms() []string {
	return []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubectl", "kubelet"}
}

// Built is a bundle as muster builds it: Kubernetes is one multi-call binary, and a kubelet for workers.
func Built() Bundle {
	b := Bundle{}
	b.add("kubernetes", "kubelet", "kubernetes")
	b.kubernetes()
	for _, one := range []string{"containerd", "containerd-shim-runc-v2", "ctr", "runc", "muster-etcd", "muster-node", "muster-pools", "muster-storage", "restic", "muster-proxier", "containerd-shim-muster-v2"} {
		b.add(one, one)
	}
	b.add("cni-plugins", "bridge", "host-local", "loopback", "portmap")
	b.add("flannel", "flanneld", "flannel")
	b.add("cert-manager-kinds", "acme.cert-manager.io_challenges.yaml", "cert-manager.io_issuers.yaml")
	b.add("vertical-pod-autoscaler-kinds", "autoscaling.k8s.io_verticalpodautoscalers.yaml")
	for _, image := range append(catalogue.Images(catalogue.Names()...), "pause", "coredns", "agnhost") {
		b.add(image, image+".tar")
		a := b[image]
		a.Kind, a.Ref = bundle.Image, "muster.local/"+image+":1.0.0"
		b[image] = a
	}
	return b
}

// BothArchitectures is Built with every artifact for arm64 too.
func BothArchitectures() Bundle {
	b := Built()
	for name, a := range Built() {
		a.Name, a.Files = bundle.NameFor(name, "arm64"), slices.Clone(a.Files)
		for i, f := range a.Files {
			a.Files[i].SHA256, a.Files[i].Blob = sum("content for arm64 of "+f.Name), sum("blob for arm64 of "+f.Name)
		}
		b[a.Name] = a
	}
	return b
}

// BuiltFor returns the architecture of each blob, by its digest.
func (b Bundle) BuiltFor() map[string]string {
	found := map[string]string{}
	for name, a := range b {
		for _, f := range a.Files {
			found[f.Blob] = "amd64"
			if strings.HasSuffix(name, "-arm64") {
				found[f.Blob] = "arm64"
			}
		}
	}
	return found
}

// Released is a bundle with the official release files of Kubernetes.
func Released() Bundle {
	b := Built()
	b.add("kubernetes", KubernetesPrograms()...)
	b.kubernetes()
	return b
}

// kubernetes gives the artifact the version that inventories ask for.
func (b Bundle) kubernetes() {
	a := b["kubernetes"]
	a.Version = kubernetesVersion
	b["kubernetes"] = a
}

const kubernetesVersion = "1.36.3"

// Recipient is a public key of age, whose private key has never existed outside of age's
// documentation.
const Recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

func (b Bundle) add(name string, files ...string) {
	a := bundle.Artifact{Name: name, Version: "1.0.0", Kind: bundle.Binary, Group: bundle.Core}
	for _, f := range files {
		content := sum("content of " + f)
		a.Files = append(a.Files, bundle.File{
			Name: f, Mode: 0o755, SHA256: content, Size: 3 << 20, Blob: sum("blob of " + f), BlobSize: 1 << 20,
		})
	}
	b[name] = a
}

func sum(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// Cluster is the cluster of an inventory, whose lines after apiVersion, cluster
// and kubernetes are given.
func Cluster(t testing.TB, lines ...string) phases.Cluster {
	t.Helper()
	text := "apiVersion: muster/v1\ncluster: demo\nkubernetes: " + kubernetesVersion + "\n" + strings.Join(lines, "\n") + "\n"
	inv, err := inventory.Parse(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return phases.Cluster{Inventory: inv, Artifacts: Built(), BackupRecipients: []string{Recipient}, Source: []byte(text)}
}

// Addons returns the lines of an inventory that switch add-ons on.
func Addons(names ...string) []string {
	var lines, listed []string
	for _, name := range names {
		if known, _ := catalogue.Find(name); known.Entry != "" {
			lines = append(lines, known.Entry)
		} else {
			listed = append(listed, name)
		}
	}
	return append(lines, "addons: ["+strings.Join(listed, ", ")+"]")
}

// OneAndTwo is a control-plane host with etcd and two workers, in an order of
// the file.
func OneAndTwo() []string {
	return []string{
		"hosts:",
		"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd], zone: a}",
		"- {name: w-1, address: 192.0.2.11, roles: [worker], zone: a, labels: {disk: ssd}}",
		"- {name: w-2, address: 192.0.2.12, roles: [worker], zone: b, taints: [{key: gpu, value: \"yes\", effect: NoSchedule}]}",
	}
}
