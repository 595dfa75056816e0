// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/muster-project/muster/internal/kube"
)

// node is the part of a Node that flannel's routes come from.
type node struct {
	Metadata kube.Meta
	Spec     struct {
		PodCIDR  string
		PodCIDRs []string
	}
}

// peer is another host, for one address family, as flannel announces it.
type peer struct {
	Node    string
	Backend string       // that flannel uses there now
	Subnet  netip.Prefix // its pods
	Host    netip.Addr
	MAC     string // of its vxlan device
}

// Backends of flannel, as the annotation has them.
const (
	vxlan     = "vxlan"
	hostGW    = "host-gw"
	wireguard = "wireguard"
)

// flannel's annotations (pkg/subnet/kube/annotations.go).
const (
	annotation      = "flannel.alpha.coreos.com/"
	annotationType  = annotation + "backend-type"
	annotationIPv4  = annotation + "public-ip"
	annotationData4 = annotation + "backend-data"
	annotationIPv6  = annotation + "public-ipv6"
	annotationData6 = annotation + "backend-v6-data"
)

// peers returns what flannel announces on a Node (pkg/subnet/kube/kube.go,
// nodeToLease). There is nothing before flannel runs there.
func (n node) peers() []peer {
	backend := n.Metadata.Annotations[annotationType]
	if !slices.Contains([]string{vxlan, hostGW, wireguard}, backend) {
		return nil
	}
	cidrs := n.Spec.PodCIDRs
	if len(cidrs) == 0 {
		cidrs = []string{n.Spec.PodCIDR}
	}
	var all []peer
	for _, text := range cidrs {
		subnet, err := netip.ParsePrefix(text)
		if err != nil {
			continue
		}
		addr, data := annotationIPv4, annotationData4
		if subnet.Addr().Is6() {
			addr, data = annotationIPv6, annotationData6
		}
		host, err := netip.ParseAddr(n.Metadata.Annotations[addr])
		var tunnel struct{ VtepMAC string }
		if err != nil || backend == vxlan && (json.Unmarshal([]byte(n.Metadata.Annotations[data]), &tunnel) != nil || tunnel.VtepMAC == "") {
			continue
		}
		all = append(all, peer{n.Metadata.Name, backend, subnet.Masked(), host, strings.ToLower(tunnel.VtepMAC)})
	}
	return all
}

// peers holds the hosts of the cluster as last received. They stay while there is
// no API.
type peers struct {
	mu     sync.Mutex
	lists  int // that were received
	byNode map[string][]peer
}

// all returns the peers in order, and false if none were received yet.
func (p *peers) all() ([]peer, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []peer
	for _, name := range slices.Sorted(maps.Keys(p.byNode)) {
		all = append(all, p.byNode[name]...)
	}
	return all, p.lists > 0
}

// received returns how many lists of all nodes were received. Each is a new connection to the API.
func (p *peers) received() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lists
}

func (p *peers) replace(nodes []node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byNode = map[string][]peer{}
	p.lists++
	for _, n := range nodes {
		p.byNode[n.Metadata.Name] = n.peers()
	}
}

// update applies an event and reports whether it changed a peer.
func (p *peers) update(kind string, n node) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.byNode[n.Metadata.Name]
	if kind == "DELETED" {
		delete(p.byNode, n.Metadata.Name)
		return len(before) > 0
	}
	now := n.peers()
	p.byNode[n.Metadata.Name] = now
	return !slices.Equal(before, now)
}

// follow lists the nodes and then applies events until the connection breaks.
func (p *peers) follow(ctx context.Context, api kube.StreamAPI, as kube.Credentials, changed func()) error {
	return kube.Follow(ctx, api, as, kube.Nodes, func(all []node) {
		p.replace(all)
		changed()
	}, func(event string, n node) {
		if p.update(event, n) {
			changed()
		}
	})
}
