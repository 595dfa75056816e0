// SPDX-License-Identifier: Apache-2.0

package kubeadm

import (
	"context"
	"fmt"
	"time"
)

// Upgrade takes the cluster to the newest Kubernetes, one node after the other, as
// https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-upgrade/ describes it.
// It returns how much of its time went into copying programs and images.
func (c Cluster) Upgrade(ctx context.Context) (copying time.Duration, err error) {
	for _, name := range c.Nodes {
		begun := time.Now()
		if err := c.stage(ctx, name); err != nil {
			return 0, fmt.Errorf("copy the new version to %s: %w", name, err)
		}
		copying += time.Since(begun)
		if err := c.upgradeNode(ctx, name); err != nil {
			return 0, fmt.Errorf("upgrade %s: %w", name, err)
		}
	}
	_, err = c.Run(ctx, repeated(Kubectl+"-n kube-system rollout status daemonset/kube-proxy"))
	return copying, err
}

// stage does the work of the package manager and the registry. The kubelet keeps running its former program.
func (c Cluster) stage(ctx context.Context, name string) error {
	m := c.machine(name, c.Bundle)
	if err := m.copyProgram(ctx, "peer-kubeadm", "kubeadm"); err != nil {
		return err
	}
	if err := m.copyProgram(ctx, "kubernetes", "kubelet"); err != nil {
		return err
	}
	return m.LoadImages(ctx, c.versionedImages(name)...)
}

func (c Cluster) upgradeNode(ctx context.Context, name string) error {
	plane, version := c.Nodes[0], "v"+c.Bundle.Kubernetes()
	upgrade := "kubeadm upgrade node"
	if name == plane {
		upgrade = "kubeadm upgrade apply --yes " + version
	}
	wait := "wait node/" + name + " --for=jsonpath={.status.nodeInfo.kubeletVersion}=" + version + " --for=condition=Ready"
	for _, step := range []struct{ machine, command string }{
		{name, repeated(upgrade + ignoreFlag())},
		{plane, repeated(Kubectl + "drain --ignore-daemonsets " + name)},
		{name, "systemctl daemon-reload && systemctl restart kubelet"},
		{plane, repeated(Kubectl+wait) + " && " + repeated(Kubectl+"uncordon "+name)},
	} {
		if _, err := c.Lab.Run(ctx, step.machine, step.command); err != nil {
			return err
		}
	}
	return nil
}

// repeated runs a command until it succeeds, for five minutes at most. The API server can be away after its kubelet has restarted.
func repeated(command string) string {
	return "timeout 300 sh -c 'until " + command + "; do sleep 1; done'"
}
