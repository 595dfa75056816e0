// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/adopt"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/upgrade"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Adopt replaces the services of a running kubeadm cluster by muster's, or continues with that. Its plan is
// made from a state of Assess. Converge completes the cluster afterwards.
type Adopt struct {
	Drain  leave.Drain // of nodes whose pods cannot continue
	Ignore []string    // checks whose errors are warnings
}

func (Adopt) installs() {}

// guard allows an adoption that has begun.
func (Adopt) guard(inv inventory.Inventory, s State) error {
	return cmp.Or(s.own(inv, inv.Names()), s.keepsNetwork(inv))
}

func (Adopt) validate(inventory.Inventory) error { return nil }

// Adopted reports whether muster's services run the cluster on all hosts, so that Adopt has nothing to do.
func (s State) Adopted() bool {
	for _, f := range s.Facts {
		if f.Cluster == "" || f.Adopting {
			return false
		}
	}
	return true
}

// refuseDuringAdoption returns an error while an adoption has begun and not ended.
func (s State) refuseDuringAdoption() error {
	var hosts []string
	for _, name := range slices.Sorted(maps.Keys(s.Facts)) {
		if s.Facts[name].Adopting {
			hosts = append(hosts, name)
		}
	}
	if len(hosts) == 0 {
		return nil
	}
	return &RefusedError{"the adoption from kubeadm", fmt.Sprintf("has not ended on %s: run `muster adopt` again, which continues it; `muster help import return-to-kubeadm` explains how to return to kubeadm", prose.ShortList(hosts))}
}

// assess adds what is needed of the API, which it reads with kubeadm's credentials.
func (Adopt) assess(ctx context.Context, c *Cluster, s State) (State, error) {
	var servers []string
	for _, name := range c.Inventory.Names() {
		if s.Facts[name].Kubeadm.Has(inventory.APIServer) {
			servers = append(servers, name)
		}
	}
	if len(servers) == 0 || adopt.NodesDone(c.Inventory, s.Facts) {
		return s, nil
	}
	read := func(path string) ([]byte, error) {
		return query.First(ctx, servers, func(ctx context.Context, name string) ([]byte, error) {
			return c.Pool.Get(ctx, name, s.asKubeadm(name), path)
		})
	}
	var err error
	if s.Impact.Workloads, err = workload.ReadRunning(read); err == nil {
		s.Kubeadm, err = adopt.Read(read)
	}
	if err != nil {
		return s, fmt.Errorf("read kubeadm's cluster with %s on %s: %w: the cluster has to work; if the certificate has expired, run `kubeadm certs renew admin.conf` there",
			templates.KubeadmAdminConf, prose.ShortList(servers), err)
	}
	return s, nil
}

// asKubeadm returns the credentials of kubeadm's administrator for the API server of a host, whose certificate
// does not have the loopback address.
func (s State) asKubeadm(name string) kube.Credentials {
	arguments := s.Facts[name].Kubeadm.Arguments[inventory.APIServer]
	return kube.Credentials{
		Server: "https://" + net.JoinHostPort(arguments["advertise-address"], arguments["secure-port"]),
		CA:     phases.PKI(pki.Kubernetes.CertFile()), Kubeconfig: templates.KubeadmAdminConf,
	}
}

// phases returns what the adoption is planned from. muster's API servers have not been asked for anything.
func (Adopt) phases(c *Cluster, s State) phases.Cluster {
	return c.phases(State{Facts: adopt.AsMembers(c.Inventory, s.Facts), Time: s.Time})
}

// drained returns the nodes whose pods cannot continue, and can move to another one.
func (Adopt) drained(c *Cluster, s State) []string {
	s.Nodes = nil // the inventory decides
	return slices.DeleteFunc(c.Inventory.Names(), func(name string) bool { return !adopt.Restarts(s.Facts[name]) || !s.replaceable(c.Inventory, name) })
}

// unsettled returns the workloads that were not ready before the first run.
func (Adopt) unsettled(c *Cluster, s State) []string {
	for _, name := range c.Inventory.ControlPlanes() {
		if f := s.Facts[name]; f.Adopting && f.Kubeadm != nil {
			return f.Kubeadm.Unsettled
		}
	}
	now, wanted := s.Impact.Workloads.Levels(), s.Impact.Workloads.Wanted()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(wanted)), func(name string) bool { return now[name].Ready >= wanted[name].Ready })
}

// findings returns what is in the way of the adoption, or lost or interrupted by it.
func (g Adopt) findings(c *Cluster, s State) ([]preflight.Finding, error) {
	if err := errors.Join(s.Unreachable(c.Inventory.Names()...), s.own(c.Inventory, c.Inventory.Names()), s.Etcd.NoBundle); err != nil {
		return nil, err
	}
	findings, err := adopt.Check(g.phases(c, s), s.Kubeadm, s.Etcd.Bundle, g.Ignore)
	hosts := s
	hosts.Facts = adopt.AsInstalled(c.Inventory, s.Facts)
	return slices.Concat(findings, hosts.Findings(c.Inventory, c.Inventory.Names(), g.Ignore), upgrade.Accept(s.interrupted(g.drained(c, s), g.Drain), g.Ignore...)), err
}

var kindAdopt = declareGoal("Adopt", ungated,
	"it has taken the cluster over from kubeadm: `muster help import return-to-kubeadm` explains how to return to kubeadm")

func (Adopt) kind() goalKind { return kindAdopt }

func (Adopt) losses(State, plan.Plan) []plan.Loss { return nil }

func (g Adopt) plan(c *Cluster, s State) (plan.Plan, error) {
	if s.Adopted() {
		return plan.Plan{Cluster: c.Inventory.Cluster}, nil
	}
	findings, err := g.findings(c, s)
	if err != nil {
		return plan.Plan{}, err
	}
	if preflight.Errors(findings) > 0 {
		return plan.Plan{}, &UnfitError{findings}
	}
	if s.Kubeadm == nil && s.refuseDuringAdoption() == nil {
		return plan.Plan{}, errors.New("no control plane of the inventory is one of kubeadm's: to add hosts to a cluster that muster manages, use `muster join`")
	}
	return adopt.Adoption{Drained: g.drained(c, s), Drain: g.Drain, Wanted: s.Impact.Workloads.Wanted(), Unsettled: g.unsettled(c, s)}.Plan(g.phases(c, s))
}

// announce returns paragraphs about what the adoption does and interrupts.
func (g Adopt) announce(c *Cluster, s State) []string {
	if s.refuseDuringAdoption() != nil {
		return []string{"The adoption from kubeadm resumes where it stopped."}
	}
	pods := "Running pods continue."
	if drained := g.drained(c, s); len(drained) > 0 {
		pods = fmt.Sprintf("Running pods continue, except on %s, where they are drained.", prose.ShortList(drained))
	}
	control := c.Inventory.ControlPlanes()
	api := "While one API server restarts, its clients use the others. Clients outside the cluster need a load balancer for that."
	if len(control) == 1 {
		api = "With one control plane the API does not answer while they start, usually for 5 to 20 seconds. Pods and Services keep working."
	}
	return []string{
		fmt.Sprintf("1. Each host keeps kubeadm's files in %s, and %s a snapshot of etcd in %s. The CAs, the key of service accounts and the data stay.",
			templates.KubeadmCopyDir, c.Inventory.WithRole(inventory.Etcd)[0].Name, templates.KubeadmSnapshot),
		fmt.Sprintf("2. The controller manager and the scheduler become services on %s.", prose.ShortList(control)),
		fmt.Sprintf("3. The nodes get muster's containerd, kubelet (%s) and network services in turn. %s", c.Inventory.Kubernetes, pods),
		fmt.Sprintf("4. etcd (%s) and the API server become services, on one host at a time. %s", s.Etcd.Bundle, api),
		"5. As in `muster apply`: Secrets are encrypted with a new key, CoreDNS is replaced pod by pod, and backups begin. kubeadm cannot manage the cluster any more.",
	}
}
