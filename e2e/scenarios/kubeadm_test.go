// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/e2e/kubeadm"
	"github.com/muster-project/muster/internal/bundle"
)

// kubeadmCluster is one that kubeadm installs on three machines, the first of which is cp-1.
type kubeadmCluster struct {
	machines []string
	client   string // the machine with the pod of that name
	cgroupfs string // a machine with that cgroup driver, or none
}

// kubeadmConfig has a name, an argument and keys for Secrets that an inventory does not have by itself.
const kubeadmConfig = `apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.77.0.11}
timeouts: {controlPlaneComponentHealthCheck: 10m, kubernetesAPICall: 5m}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v%s
controlPlaneEndpoint: 10.77.0.11:6443
networking: {podSubnet: 10.244.0.0/16}
apiServer:
  certSANs: [api.example.test]
  extraArgs: [{name: event-ttl, value: 3h}, {name: encryption-provider-config, value: /etc/kubernetes/pki/secrets.yaml}]
`

const kubeadmKeys = `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers: [{aescbc: {keys: [{name: key1, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}}, {identity: {}}]
`

// peerBundle builds the bundle with kubeadm and its images.
func (u *user) peerBundle(t *testing.T) *bundle.Bundle {
	t.Helper()
	cmd := exec.Command(filepath.Join(u.dir, "muster"), "bundle", "build", "--group", "core,test,peer")
	cmd.Dir, cmd.Env = "../..", u.env
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	var place struct{ Directory string }
	if err := json.Unmarshal([]byte(u.muster(t, "bundle", "list", "-o", "json").stdout), &place); err != nil {
		t.Fatal(err)
	}
	b, err := bundle.Open(place.Directory)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func writeFile(path, text string) string {
	return fmt.Sprintf("mkdir -p %s && cat >%s <<'END'\n%s\nEND", filepath.Dir(path), path, text)
}

// prepare gives a machine the packages and images of its role.
func (k kubeadmCluster) prepare(t *testing.T, m kubeadm.Machine) error {
	ctx, server := t.Context(), strings.HasPrefix(m.Name, "cp-")
	if err := m.CopyPrograms(ctx); err != nil {
		return err
	}
	commands := []string{"echo KUBELET_EXTRA_ARGS=--node-ip=$(ip -4 -o address show vec0 | grep -o '10.77.0.[0-9]*' | head -1) >/etc/default/kubelet"}
	if m.Name == k.cgroupfs {
		commands = append(commands, "sed -i 's/SystemdCgroup = true/SystemdCgroup = false/' /etc/containerd/config.toml")
	}
	if server {
		commands = append(commands, writeFile("/etc/kubernetes/pki/secrets.yaml", kubeadmKeys))
	}
	if _, err := m.Lab.Run(ctx, m.Name, strings.Join(commands, "\n")); err != nil {
		return err
	}
	if err := errors.Join(m.Start(ctx), m.CopyFlannel(ctx)); err != nil {
		return err
	}
	images := []string{"agnhost", "peer-kube-proxy", "peer-pause", "peer-coredns"}
	if server {
		images = append(images, "peer-etcd", "peer-kube-apiserver", "peer-kube-controller-manager", "peer-kube-scheduler")
	}
	return m.LoadImages(ctx, images...)
}

// install installs the cluster with flannel, and starts the workloads.
func (k kubeadmCluster) install(t *testing.T, u *user, b *bundle.Bundle) {
	var all errgroup.Group
	for _, name := range k.machines {
		all.Go(func() error { return k.prepare(t, kubeadm.Machine{Lab: u.lab, Name: name, Bundle: b}) })
	}
	if err := all.Wait(); err != nil {
		t.Fatal(err)
	}
	t.Log("the machines have kubeadm and its images")
	ignore := " --ignore-preflight-errors=" + strings.Join(kubeadm.Ignored(), ",")
	u.on(t, "cp-1", writeFile("/root/kubeadm.yaml", fmt.Sprintf(kubeadmConfig, b.Kubernetes())))
	key := u.on(t, "cp-1", "kubeadm certs certificate-key")
	u.on(t, "cp-1", "kubeadm init --config /root/kubeadm.yaml"+ignore)
	t.Log("kubeadm init has ended")
	u.useAdminConf(t)
	join := u.on(t, "cp-1", "kubeadm token create --print-join-command") + ignore
	for i, name := range k.machines[1:] {
		if !strings.HasPrefix(name, "cp-") {
			u.on(t, name, join)
			continue
		}
		u.on(t, "cp-1", "kubeadm init phase upload-certs --upload-certs --certificate-key "+key)
		u.on(t, name, fmt.Sprintf("%s --control-plane --certificate-key %s --apiserver-advertise-address 10.77.0.%d", join, key, 12+i))
		u.kubectl(t, "taint", "node", name, "node-role.kubernetes.io/control-plane-")
	}
	t.Log("the other machines have joined")
	eventually(t, time.Minute, "apply flannel", func() error { return kubeadm.Machine{Lab: u.lab, Name: "cp-1", Bundle: b}.ApplyFlannel(t.Context()) })
	for _, name := range k.machines {
		u.kubectl(t, "wait", "--for=jsonpath={.spec.podCIDR}", "node/"+name, "--timeout=5m")
		subnet := u.kubectl(t, "get", "node", name, "-o", "jsonpath={.spec.podCIDR}")
		must(t, kubeadm.Machine{Lab: u.lab, Name: name}.ConfigureFlannel(t.Context(), subnet))
	}
	u.kubectl(t, "wait", "--for=condition=Ready", "nodes", "--all", "--timeout=5m")
	u.applyWith(t, b, "kubeadm-workloads.yaml", "agnhost", k.client)
}

// useAdminConf makes kubeadm's kubeconfig that of the user.
func (u *user) useAdminConf(t *testing.T) {
	t.Helper()
	config := strings.Replace(u.on(t, "cp-1", "cat /etc/kubernetes/admin.conf"), "server: https://10.77.0.11:6443",
		"server: https://"+u.lab.API()+"\n    tls-server-name: kubernetes", 1)
	if err := os.WriteFile(u.config, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
}

// applyWith applies a file of testdata with the image of an artifact, and the name of a node.
func (u *user) applyWith(t *testing.T, b *bundle.Bundle, file, artifact, node string) {
	t.Helper()
	text, err := os.ReadFile("testdata/" + file)
	if err != nil {
		t.Fatal(err)
	}
	image, err := b.Lookup(artifact)
	if err != nil {
		t.Fatal(err)
	}
	path := u.fileWith(t, strings.NewReplacer("IMAGE", image.Ref, "NODE", node).Replace(string(text)))
	eventually(t, time.Minute, "apply "+file, func() error {
		if r := u.run(t, "kubectl", "", "apply", "-f", path); r.code != 0 {
			return fmt.Errorf("%s", r)
		}
		return nil
	})
}
