// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/access"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/kube/kubeconfig"
	"github.com/muster-project/muster/internal/network/ports"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
)

// Kubeconfig is the entry of a cluster in the operator's kubeconfig.
type Kubeconfig = access.Kubeconfig

func (c *Cluster) access() *access.Cluster {
	return &access.Cluster{Inventory: c.Inventory, Pool: c.Pool, Warn: c.warn}
}

// MergeKubeconfig adds the login of an administrator to a kubeconfig. It returns the entry with its defaults, and
// whether the file has changed.
func (c *Cluster) MergeKubeconfig(ctx context.Context, k Kubeconfig) (_ Kubeconfig, changed bool, err error) {
	c.refresh()
	return c.access().MergeKubeconfig(ctx, k)
}

// forget takes the cluster out of the operator's kubeconfig. A drill or a former site has the CA of the cluster that
// serves, so an entry stays if its server is not at an address of these hosts, and still answers.
func (c *Cluster) forget(ctx context.Context, kube Kubeconfig, ca []byte) error {
	if err := kube.SetDefaults(c.Inventory.Cluster); err != nil {
		return err
	}
	servers, _ := kubeconfig.Servers(kube.Path, ca) // Remove has the same error
	var serving []string
	for name, server := range servers {
		address := strings.TrimPrefix(server, "https://")
		if !c.hasAddress(address) && backups.IsServer(ctx, new(net.Dialer).DialContext, address, ca) {
			serving = append(serving, name)
		}
	}
	names, err := kubeconfig.Remove(kube.Path, ca, serving...)
	if err != nil {
		return fmt.Errorf("take the cluster out of your kubeconfig: %w", err)
	}
	for _, name := range names {
		c.emit(EventAchieved, fmt.Sprintf("context %s is no longer in %s", name, kube.Path))
	}
	return nil
}

// hasAddress reports whether HOST:PORT has the IP address of a control plane, or api.vip.
func (c *Cluster) hasAddress(server string) bool {
	address, _ := netip.ParseAddrPort(server) // no host has the zero address
	own := ports.Group{Hosts: c.Inventory.WithRole(inventory.ControlPlane)}.Addresses()
	return slices.Contains(append(own, c.Inventory.API.VIP...), address.Addr())
}

// ownKubeconfig returns the operator's kubeconfig if its certificate is of the former CA.
func (c *Cluster) ownKubeconfig(ctx context.Context, s State, own Kubeconfig) (string, error) {
	if err := own.SetDefaults(c.Inventory.Cluster); err != nil {
		return "", err
	}
	ca, err := c.Pool.Authority(ctx, pki.Kubernetes)
	if err != nil {
		return "", err
	}
	cert, _, err := kubeconfig.Existing(own.Path, own.Context, ca)
	if err != nil || cert == nil || pki.SignedBy(cert, ca, s.issuerAfter(pki.New)) {
		return "", err
	}
	return own.Path, nil
}

// forgetFormerCA has the operator's kubeconfig trust the new CA only. Its login stays as it is.
func (c *Cluster) forgetFormerCA(ctx context.Context, own Kubeconfig) {
	var names []string
	ca, err := c.Pool.Authority(ctx, pki.Kubernetes)
	if err == nil {
		err = own.SetDefaults(c.Inventory.Cluster)
	}
	if err == nil {
		names, err = kubeconfig.Trust(own.Path, ca)
	}
	if err != nil {
		c.warn(fmt.Sprintf("your kubeconfig still trusts the previous CA, run `muster kubeconfig`: %v", err))
	} else if len(names) > 0 {
		c.emit(EventAchieved, fmt.Sprintf("%s no longer trusts the previous CA", own.Path))
	}
}
