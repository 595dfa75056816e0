// SPDX-License-Identifier: Apache-2.0

// Package cert plans the cluster's authorities and certificates.
//
// On hosts it owns /etc/kubernetes/pki. The CA keys are made on one control plane
// and copied to the others; every other key is made on the host that uses it, and only a
// CSR travels.
package cert

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the cert phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "cert" }

// Kind implements phases.Kinded.
func (Phase) Kind() plan.TaskKind { return plan.Prepare }

// About is the help text.
func (Phase) About() string {
	return "create the CAs, and a certificate for each component"
}

// Task is the ID of a host's certificates.
func Task(host string) plan.ID { return plan.Task{Host: host, Phase: "cert"}.ID() }

// ForJoin gives a control plane without a member its certificate for the etcd of Events.
func (Phase) ForJoin(j phases.Join, t plan.Task) (plan.Task, bool) {
	h, _ := j.Host(t.Host)
	return t, t.ID() == Task(t.Host) && (j.NewControlPlane || j.GrowsNetwork) && j.OwnEvents() && h.Has(inventory.ControlPlane) && !h.Has(inventory.Etcd)
}

// Plan makes the authorities on one control plane, copies them to the others, and
// makes each host's certificates.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) {
	source := p.authorities(c)
	var err error
	if source.Steps, err = withOwnCA(c, source.Steps); err != nil {
		return nil, err
	}
	tasks := []plan.Task{source}
	for _, h := range c.Hosts {
		steps, err := leaves(c, h)
		if err != nil {
			return nil, err
		}
		if h.Has(inventory.ControlPlane) && h.Name != source.Host {
			steps = append(copies(c, h), steps...)
		}
		tasks = append(tasks, plan.Task{
			Host: h.Name, Phase: p.Name(), Steps: steps,
			Needs: []plan.ID{preflight.Task(h.Name), source.ID()},
		})
	}
	return tasks, nil
}

func folders() step.List {
	return step.List{
		step.Directory{Path: templates.KubernetesDir, Mode: 0o755, Whole: true},
		step.Directory{Path: templates.PKIDir, Mode: 0o755},
		step.Directory{Path: templates.PKIDir + "/etcd", Mode: 0o755},
	}
}

// users own the keys of the control plane's programs.
func users() step.List {
	var steps step.List
	for _, name := range []string{templates.KubeUser, templates.ControllersUser, templates.SchedulerUser, templates.ApproverUser} {
		steps = append(steps, hoststep.User{Name: name})
	}
	return steps
}

// ownerOf returns the user whose program signs with a key.
func ownerOf(ca pki.CA) string {
	switch ca {
	case pki.Kubernetes, pki.KubeletServing:
		return templates.ControllersUser // the controller manager signs kubelets' certificates
	case pki.ServiceAccounts:
		return templates.KubeUser
	}
	return ""
}

func (p Phase) authorities(c phases.Cluster) plan.Task {
	steps := append(folders(), users()...)
	for _, ca := range pki.Shared() {
		if !c.CARotation.Replaces(ca) {
			steps = append(steps, created(ca, ""))
		}
	}
	source := c.ControlPlane().Name
	return plan.Task{
		Host: source, Phase: p.Name(), Part: "authorities", Steps: append(steps, replaced(c, c.ControlPlane())...),
		Needs: []plan.ID{preflight.Task(source)},
	}
}

// copies give a further control plane what the others have: any of them may be the
// last one that is left.
func copies(c phases.Cluster, h inventory.Host) step.List {
	steps := append(folders(), users()...)
	for _, ca := range pki.Shared() {
		if !c.CARotation.Replaces(ca) {
			steps = append(steps, shared(ca))
		}
	}
	return append(steps, replaced(c, h)...)
}

// leaves are the certificates of one host, by its roles.
func leaves(c phases.Cluster, h inventory.Host) (step.List, error) {
	steps := folders()
	isControlPlane := h.Has(inventory.ControlPlane)
	trust := func(ca pki.CA) {
		if !isControlPlane { // which has the CA itself
			steps = append(steps, certstep.Trust{CA: ca, Path: phases.PKI(ca.CertFile())})
		}
	}
	if h.Has(inventory.Etcd) {
		trust(pki.Etcd)
		steps = append(steps, hoststep.User{Name: templates.EtcdUser},
			c.Leaf(pki.EtcdServer(h.Name, h.Address), templates.EtcdUser),
			c.Leaf(pki.EtcdPeer(h.Name, h.Address), templates.EtcdUser),
			c.Leaf(pki.EtcdHealthClient(h.Name), templates.EtcdUser))
	}
	if isControlPlane && c.OwnEvents() && !h.Has(inventory.Etcd) { // the etcd for Events uses that of a member
		steps = append(steps, hoststep.User{Name: templates.EtcdUser}, c.Leaf(pki.EtcdServer(h.Name, h.Address), templates.EtcdUser))
	}
	if isControlPlane {
		control, err := controlPlane(c, h)
		if err != nil {
			return nil, err
		}
		steps = append(steps, control...)
	}
	if h.IsNode() {
		trust(pki.Kubernetes)
		trust(pki.KubeletServing)
		steps = append(steps, c.Leaf(pki.Proxier(h.Name), ""), c.Leaf(pki.Flannel(h.Name), ""))
		if units.Volumes().Wanted(c.Inventory) {
			steps = append(steps, c.Leaf(pki.VolumeServer(h.Name), ""))
		}
	}
	return steps, nil
}

// apiServer returns the request for the certificate that the API server of a host presents.
func apiServer(c phases.Cluster, h inventory.Host) (pki.Request, error) {
	ips, err := c.ServiceIP(1)
	if err != nil {
		return pki.Request{}, err
	}
	endpoint, err := endpointHost(c)
	if err != nil {
		return pki.Request{}, err
	}
	names := append(pki.APIServerNames(c.Network.Domain), h.Name)
	ips = append(append(ips, h.Addresses()...), c.API.VIP...)
	for _, extra := range append([]string{endpoint}, c.API.Names...) {
		if ip, err := netip.ParseAddr(extra); err == nil {
			ips = append(ips, ip)
		} else {
			names = append(names, extra)
		}
	}
	return pki.APIServer(names, ips), nil
}

func controlPlane(c phases.Cluster, h inventory.Host) (step.List, error) {
	serving, err := apiServer(c, h)
	if err != nil {
		return nil, err
	}
	var steps step.List
	for _, r := range []pki.Request{
		serving, pki.APIServerKubeletClient(), pki.APIServerEtcdClient(), pki.FrontProxyClient(),
	} {
		steps = append(steps, c.Leaf(r, templates.KubeUser))
	}
	if c.Network.CNI == inventory.UnderlayCNI {
		steps = append(steps, hoststep.User{Name: templates.AddressesUser}, c.Leaf(pki.Addresses(), templates.AddressesUser))
	}
	if units.VolumeController().Wanted(c.Inventory) {
		steps = append(steps, c.Leaf(pki.VolumeController(), ""))
	}
	return append(steps,
		c.Leaf(pki.ControllerManager(), templates.ControllersUser), c.Leaf(pki.Scheduler(), templates.SchedulerUser),
		c.Leaf(pki.SuperAdmin(), ""), c.Leaf(pki.Approver(), templates.ApproverUser)), nil
}

// endpointHost is where operators reach the API, without its port.
func endpointHost(c phases.Cluster) (string, error) {
	host, _, err := net.SplitHostPort(c.API.Endpoint)
	if err != nil {
		return "", fmt.Errorf("the inventory's api.endpoint: %w", err)
	}
	return host, nil
}
