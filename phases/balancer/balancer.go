// SPDX-License-Identifier: Apache-2.0

// Package balancer plans the local API address: on every node, a service that relays
// connections to the API servers that are ready.
//
// On hosts it owns muster-balancer.service, /etc/muster/balancer.json, balancer.crt
// and balancer.key in /etc/kubernetes/pki, /var/lib/muster-balancer and
// /run/muster-balancer.
package balancer

import (
	"net/netip"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the balancer phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "balancer" }

// About is the help text.
func (Phase) About() string { return "give every node a local address of the API" }

// Task is the ID of a host's running balancer.
func Task(host string) plan.ID { return plan.Task{Host: host, Phase: "balancer"}.ID() }

// Plan does every node. The balancer needs no API: it is what others reach it by.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) { return c.EachNode(p.host) }

func (p Phase) host(c phases.Cluster, h inventory.Host) ([]plan.Task, error) {
	config := templates.Balancer{Listen: []netip.AddrPort{templates.LocalAPIAddress()}, Clients: c.Network.AllPods()}
	for _, a := range h.Addresses() {
		config.Listen = append(config.Listen, netip.AddrPortFrom(a, templates.LocalAPIPort))
	}
	for _, other := range c.ControlPlanes() {
		config.Servers = append(config.Servers, netip.AddrPortFrom(other.Address, units.APIPort))
	}
	files, err := phases.Files(
		phases.PathAndTemplate{Path: templates.BalancerConfigPath, Template: config},
		phases.PathAndTemplate{Path: phases.Unit(templates.BalancerService), Template: templates.BalancerUnit{}},
	)
	if err != nil {
		return nil, err
	}
	steps := append(step.List{hoststep.User{Name: templates.BalancerUser}, c.Leaf(pki.Balancer(h.Name), templates.BalancerUser)}, files...)
	return []plan.Task{{
		Host: h.Name, Phase: p.Name(), Steps: append(steps, units.Balancer().Step()), Needs: []plan.ID{cert.Task(h.Name)},
	}}, nil
}
