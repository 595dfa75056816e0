// SPDX-License-Identifier: Apache-2.0

package labcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/muster-project/muster/e2e/kubeadm"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/lab"
)

// Side is one of two clusters that are compared: a control plane and two workers.
type Side struct {
	Name  string
	Nodes []string // the control plane first
	Lab   *lab.Lab
	API   *kubernetes.Clientset

	addresses map[string]netip.Addr
}

// Bundle opens the bundle for a version of Kubernetes.
func (c *Cluster) Bundle(ctx context.Context, version string) (*bundle.Bundle, error) {
	listed, err := c.Muster(ctx, "bundle", "list", "--kubernetes", version, "-o", "json")
	if err != nil {
		return nil, err
	}
	var place struct{ Directory string }
	if err := json.Unmarshal(listed, &place); err != nil {
		return nil, fmt.Errorf("read the bundle's list: %w", err)
	}
	return bundle.Open(place.Directory)
}

// InstallMuster installs the cluster of the inventory, with the image of agnhost on its workers.
func (c *Cluster) InstallMuster(ctx context.Context, nodes []string) (*Side, error) {
	for _, command := range []string{"init", "sample"} {
		if _, err := c.Timed(ctx, command); err != nil {
			return nil, err
		}
	}
	kubeconfig, err := os.ReadFile(c.Kubeconfig())
	if err != nil {
		return nil, err
	}
	s, err := c.side("muster", nodes, kubeconfig)
	if err != nil {
		return nil, err
	}
	return s, s.API.AppsV1().RESTClient().Delete().Namespace("default").Resource("deployments").Name("hello").Do(ctx).Error()
}

// InstallKubeadm installs a version of Kubernetes with kubeadm. Its pods of CoreDNS begin on the control plane, where they
// would fail with it, so it moves them to the workers.
func (c *Cluster) InstallKubeadm(ctx context.Context, k kubeadm.Cluster, version *bundle.Bundle) (*Side, error) {
	if err := k.Install(ctx, version); err != nil {
		return nil, err
	}
	const (
		kubectl = kubeadm.Kubectl + "-n kube-system "
		script  = "set -e; " + kubectl + "cordon %[1]s; " + kubectl + "delete pods -l k8s-app=kube-dns; " +
			kubectl + "rollout status --timeout=5m deployment/coredns; " + kubectl + "uncordon %[1]s"
	)
	if _, err := k.Run(ctx, fmt.Sprintf(script, k.Nodes[0])); err != nil {
		return nil, err
	}
	c.Logf("kubeadm's cluster is installed")
	kubeconfig, err := k.Run(ctx, "cat /etc/kubernetes/admin.conf")
	if err != nil {
		return nil, err
	}
	return c.side("kubeadm", k.Nodes, []byte(kubeconfig))
}

// side connects to the control plane directly, because the lab's forwarder does not tell two clusters apart.
func (c *Cluster) side(name string, nodes []string, kubeconfig []byte) (*Side, error) {
	machines, err := c.Lab.Machines()
	if err != nil {
		return nil, err
	}
	s := &Side{Name: name, Nodes: slices.Clone(nodes), Lab: c.Lab, addresses: map[string]netip.Addr{}}
	for _, m := range machines {
		s.addresses[m.Name] = m.Address
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return nil, err
	}
	config.Host, config.Dial, config.QPS = "https://"+s.address(nodes[0], 6443), s.dial, -1
	config.NextProtos = []string{"http/1.1"} // HTTP/2 would keep using a connection that a fault has broken
	s.API, err = kubernetes.NewForConfig(config)
	return s, err
}

func (s *Side) address(node string, port uint16) string {
	return netip.AddrPortFrom(s.addresses[node], port).String()
}

func (s *Side) dial(ctx context.Context, _, address string) (net.Conn, error) {
	return s.Lab.Dial(ctx, address)
}
