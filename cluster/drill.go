// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/network/ports"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

// drill is a restore beside a cluster that serves. It has an inventory of its own, so that no later command,
// such as the reset that ends it, reaches what belongs to that cluster.
type drill struct {
	leftOut []string // hosts, and keys of the inventory
}

// beginDrill reduces Inventory and Source to the machines without a cluster, and to the settings that no second cluster
// shares. It changes nothing on hosts or in the file. former is the inventory of the backup.
func (c *Cluster) beginDrill(ctx context.Context, former inventory.Inventory) (drill, error) {
	var d drill
	unused := c.unusedHosts(ctx)
	if !slices.ContainsFunc(c.Inventory.ControlPlanes(), func(name string) bool { return slices.Contains(unused, name) }) {
		return d, &RefusedError{"a drill", fmt.Sprintf("needs a machine without a cluster, and each control plane in %s has one or does not answer: "+
			"in a copy of that file, set the address and the login of a new machine for one of them", c.File)}
	}
	shared := []string{"backup.copies", "api.vip", "loadBalancer", "standby"}
	if c.Inventory.API.Endpoint == former.API.Endpoint {
		shared = append(shared, "api.endpoint")
	}
	if c.Inventory.Network.CNI == inventory.UnderlayCNI {
		shared = append(shared, "network.cni", "network.underlay")
	}
	text, leftOut, err := reduceInventory(c.source(), unused, shared)
	if err != nil || len(leftOut) == 0 {
		return d, err
	}
	inv, source, err := inventory.ParseInstalled(bytes.NewReader(text), inventoryfile.Dir(c.File))
	if err != nil {
		return d, fmt.Errorf("the inventory of the drill, which is %s without %s: %w", c.File, prose.ShortList(leftOut), err)
	}
	c.Inventory, c.Source = inv, source
	d.leftOut = leftOut
	return d, nil
}

// unusedHosts returns the hosts of the file that answer and belong to no cluster, or to a restore that was interrupted.
func (c *Cluster) unusedHosts(ctx context.Context) []string {
	unused := make([]string, len(c.Inventory.Hosts))
	var asked sync.WaitGroup
	for i, h := range c.Inventory.Hosts {
		asked.Go(func() {
			_, unmarked := query.Shell(c.Pool).Run(ctx, h.Name, "test", "-e", facts.ClusterFile)
			_, settled := query.Shell(c.Pool).Run(ctx, h.Name, "test", "-e", templates.RestoringPath)
			exit, answered := errors.AsType[*remote.ExitError](unmarked)
			if h.Pool == "" && (answered && exit.Code == 1 || settled == nil) {
				unused[i] = h.Name
			}
		})
	}
	asked.Wait()
	return slices.DeleteFunc(unused, func(name string) bool { return name == "" })
}

// reduceInventory returns the text of an inventory with only the named hosts and without some keys, and what it has left out.
func reduceInventory(text []byte, hosts, keys []string) (reduced []byte, leftOut []string, err error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return nil, nil, err
	}
	root := doc.Content[0]
	for _, key := range keys {
		parent, name := root, key
		if section, rest, nested := strings.Cut(key, "."); nested {
			parent, name = yamlValue(root, section), rest
		}
		if i := yamlIndex(parent, name); i >= 0 {
			parent.Content = slices.Delete(parent.Content, i, i+2)
			leftOut = append(leftOut, key)
		}
	}
	list := yamlValue(root, "hosts")
	list.Content = slices.DeleteFunc(list.Content, func(h *yaml.Node) bool {
		name := yamlValue(h, "name").Value
		if !slices.Contains(hosts, name) {
			leftOut = append(leftOut, name)
		}
		return !slices.Contains(hosts, name)
	})
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	err = errors.Join(encoder.Encode(&doc), encoder.Close())
	return out.Bytes(), leftOut, err
}

// yamlIndex returns the position of a key among the nodes of a mapping, or -1.
func yamlIndex(mapping *yaml.Node, key string) int {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// yamlValue returns the value of a key, which is an empty node if the mapping lacks it.
func yamlValue(mapping *yaml.Node, key string) *yaml.Node {
	if i := yamlIndex(mapping, key); i >= 0 {
		return mapping.Content[i+1]
	}
	return &yaml.Node{}
}

// question describes the drill.
func (d drill) question(c *Cluster) string {
	text := fmt.Sprintf("This starts a copy of cluster %s on %s, for a drill. The cluster's pods start on the workers among them, and use your real databases and mail servers if they reach them.",
		c.Inventory.Cluster, prose.ShortList(c.withAddresses(c.Inventory.Names())))
	if len(d.leftOut) > 0 {
		text += fmt.Sprintf("\n%s becomes the inventory of the drill, without %s. Its present content is kept in %s.", c.File, prose.ShortList(d.leftOut), c.File+beforeDrill)
	}
	return text
}

// beforeDrill is the suffix of the file with the whole inventory.
const beforeDrill = ".before-drill"

// write replaces the inventory file by that of the drill.
func (d drill) write(c *Cluster) error {
	if len(d.leftOut) == 0 {
		return nil
	}
	whole, err := os.ReadFile(c.File)
	if err == nil {
		err = atomicfile.Write(c.File+beforeDrill, 0o600, whole)
	}
	if err == nil {
		err = inventoryfile.Replace(c.File, c.Source)
	}
	if err != nil {
		return fmt.Errorf("write the inventory of the drill: %w", err)
	}
	return nil
}

// awaitOwnServers waits until the restored API lists only the API servers of the drill. The backup has the leases of the
// live ones, which expire after 15 seconds (k8s.io/kubernetes/pkg/controlplane, DefaultEndpointReconcilerTTL). A balancer
// that started before would relay the drill's kubelets, with valid certificates, to the live cluster.
func (c *Cluster) awaitOwnServers(ctx context.Context) error {
	type endpointSlice struct {
		Endpoints []struct{ Addresses []netip.Addr }
	}
	own := ports.Group{Hosts: c.Inventory.WithRole(inventory.ControlPlane)}.Addresses()
	report := func(waitsFor string) { c.emit(EventProgress, waitsFor) }
	return poll.Within(ctx, c.healthTimeout(), report, func(ctx context.Context) (string, error) {
		api := query.FromAny(ctx, c.Inventory, c.Inventory.ControlPlanes(), c.Pool)
		listed, err := kube.Read[endpointSlice](api, kube.In(kube.EndpointSlices, "default")+"/kubernetes")
		if err != nil {
			return "the API servers of the drill cannot be listed yet: " + err.Error(), nil
		}
		for _, e := range listed.Endpoints {
			for _, address := range e.Addresses {
				if !slices.Contains(own, address) {
					return "the drill still lists the live API server " + address.String(), nil
				}
			}
		}
		return "", nil
	})
}
