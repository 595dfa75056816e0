// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// stops reports whether a restore stops the API server at an address.
func (s State) stops(inv inventory.Inventory, address netip.Addr) bool {
	return slices.ContainsFunc(inv.WithRole(inventory.ControlPlane), func(h inventory.Host) bool {
		return slices.Contains(h.Addresses(), address) && s.Facts[h.Name].Cluster != ""
	})
}

// refuseServedNodes returns an error if a node still reaches an API server that a restore does not stop. The restore would
// take that node from a cluster that works.
func (c *Cluster) refuseServedNodes(ctx context.Context, s State) error {
	nodes, servers := c.servedNodes(ctx, s)
	if len(nodes) == 0 {
		return nil
	}
	return stillServing(c.Inventory.Cluster, servers, nodes)
}

// servedNodes returns the nodes that reach API servers on no control plane of the inventory that has answered, and their addresses.
func (c *Cluster) servedNodes(ctx context.Context, s State) (nodes, servers []string) {
	reached := make([][]string, len(c.Inventory.Hosts))
	var asked sync.WaitGroup
	for i, h := range c.Inventory.Hosts {
		if f := s.Facts[h.Name]; f.Cluster != "" && h.IsNode() {
			asked.Go(func() {
				for _, address := range readyServers(ctx, c.Pool, h.Name, f.Time) {
					if !s.stops(c.Inventory, address) {
						reached[i] = append(reached[i], address.String())
					}
				}
			})
		}
	}
	asked.Wait()
	for i, h := range c.Inventory.Hosts {
		if len(reached[i]) > 0 {
			nodes = append(nodes, h.Name)
			servers = union(servers, reached[i])
		}
	}
	return nodes, servers
}

// readyServers returns the API servers that the balancer of a node relays to. now is the node's time. A balancer without a
// recent status does not run, and then the node reaches none.
func readyServers(ctx context.Context, r Runner, node string, now time.Time) []netip.Addr {
	var status balancer.Status
	text, err := r.Run(ctx, node, "cat", templates.BalancerStatusPath)
	if err != nil || json.Unmarshal(text, &status) != nil || now.Sub(status.Written) > time.Minute {
		return nil
	}
	var ready []netip.Addr
	for _, server := range status.Servers {
		if server.State == balancer.Ready {
			ready = append(ready, server.Address.Addr())
		}
	}
	return ready
}

// refuseSecondCluster returns an error if a control plane reaches an API server of the backup that a restore does
// not stop. Both clusters would have the same addresses and destinations. former is the inventory of the backup.
func (c *Cluster) refuseSecondCluster(ctx context.Context, s State, a *backup.Archive, former inventory.Inventory) error {
	ca, err := readBackup(a, phases.PKI(pki.Kubernetes.CertFile()))
	if err != nil {
		return err
	}
	server, _, err := Restore{}.Hosts(c, s)
	if err != nil {
		return err
	}
	link, err := c.Pool.Link(ctx, server.Name)
	if err != nil {
		return err
	}
	hosts := former.WithRole(inventory.ControlPlane)
	serving := make([]string, len(hosts))
	var tried sync.WaitGroup
	for i, h := range hosts {
		tried.Go(func() {
			if !s.stops(c.Inventory, h.Address) && backups.IsServer(ctx, link.DialContext, netip.AddrPortFrom(h.Address, units.APIPort).String(), ca) {
				serving[i] = h.Address.String()
			}
		})
	}
	tried.Wait()
	if serving = slices.DeleteFunc(serving, func(address string) bool { return address == "" }); len(serving) == 0 {
		return nil
	}
	return stillServing(c.Inventory.Cluster, serving, []string{server.Name})
}

func stillServing(cluster string, servers, witnesses []string) error {
	return &RefusedError{"cluster " + cluster, fmt.Sprintf("still has an API server at %s, which answers %s and which this restore would not stop. "+
		"To practice a restore beside it, run `muster restore` with --drill. To replace it, turn that machine off first", strings.Join(servers, ", "), prose.ShortList(witnesses))}
}
