// SPDX-License-Identifier: Apache-2.0

package kubeadm

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/lab"
)

// Cluster is a control plane and workers with kubeadm's defaults, kube-proxy and flannel.
type Cluster struct {
	Lab    *lab.Lab
	Nodes  []string       // the control plane first
	Bundle *bundle.Bundle // of the newest Kubernetes
}

// initConfig names the image of etcd, because kubeadm would choose another one for an older Kubernetes.
const initConfig = `apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v%s
networking: {podSubnet: 10.244.0.0/16}
etcd: {local: {imageTag: %s}}
`

func ignoreFlag() string { return " --ignore-preflight-errors=" + strings.Join(Ignored(), ",") }

func (c Cluster) machine(name string, from *bundle.Bundle) Machine {
	return Machine{Lab: c.Lab, Name: name, Bundle: from}
}

// Run runs a command on the control plane.
func (c Cluster) Run(ctx context.Context, command string) (string, error) {
	return c.Lab.Run(ctx, c.Nodes[0], command)
}

// Install installs the version of Kubernetes that a bundle has, and returns when all nodes are Ready.
func (c Cluster) Install(ctx context.Context, version *bundle.Bundle) error {
	if err := c.onAll(func(name string) error { return c.prepare(ctx, name, version) }); err != nil {
		return err
	}
	etcd, err := c.Bundle.Lookup("peer-etcd")
	if err != nil {
		return err
	}
	_, etcdTag, _ := strings.Cut(etcd.Ref, ":")
	config := fmt.Sprintf(initConfig, version.Kubernetes(), etcdTag)
	if _, err := c.Run(ctx, "cat >kubeadm.yaml <<END && kubeadm init --config kubeadm.yaml"+ignoreFlag()+"\n"+config+"END"); err != nil {
		return err
	}
	join, err := c.Run(ctx, "kubeadm token create --print-join-command")
	if err != nil {
		return err
	}
	if err := c.machine(c.Nodes[0], version).ApplyFlannel(ctx); err != nil {
		return err
	}
	if err := c.onAll(func(name string) error { return c.connect(ctx, name, strings.TrimSpace(join)) }); err != nil {
		return err
	}
	_, err = c.Run(ctx, Kubectl+"wait --for=condition=Ready --timeout=5m nodes --all")
	return err
}

func (c Cluster) onAll(do func(name string) error) error {
	var all errgroup.Group
	for _, name := range c.Nodes {
		all.Go(func() error { return do(name) })
	}
	return all.Wait()
}

func (c Cluster) prepare(ctx context.Context, name string, version *bundle.Bundle) error {
	m := c.machine(name, c.Bundle)
	if err := m.CopyPrograms(ctx); err != nil {
		return err
	}
	if version != c.Bundle {
		if err := c.machine(name, version).copyProgram(ctx, "kubernetes", "kubelet"); err != nil {
			return err
		}
	}
	if err := m.CopyFlannel(ctx); err != nil {
		return err
	}
	if err := m.Start(ctx); err != nil {
		return err
	}
	common := []string{"agnhost", "peer-pause", "peer-coredns"}
	if name == c.Nodes[0] {
		common = append(common, "peer-etcd")
	}
	if err := m.LoadImages(ctx, common...); err != nil {
		return err
	}
	return c.machine(name, version).LoadImages(ctx, c.versionedImages(name)...)
}

// versionedImages returns the images of a node that change with the version of Kubernetes.
func (c Cluster) versionedImages(name string) []string {
	if name != c.Nodes[0] {
		return []string{"peer-kube-proxy"}
	}
	return []string{"peer-kube-proxy", "peer-kube-apiserver", "peer-kube-controller-manager", "peer-kube-scheduler"}
}

// connect joins a node unless it is the control plane, and sets up its pod network.
func (c Cluster) connect(ctx context.Context, name, join string) error {
	if name != c.Nodes[0] {
		if _, err := c.Lab.Run(ctx, name, join+ignoreFlag()); err != nil {
			return err
		}
	}
	subnet, err := c.Run(ctx, Kubectl+"wait --for=jsonpath={.spec.podCIDR} --timeout=5m -o jsonpath={.spec.podCIDR} node/"+name)
	if err != nil {
		return err
	}
	return c.machine(name, nil).ConfigureFlannel(ctx, subnet)
}
