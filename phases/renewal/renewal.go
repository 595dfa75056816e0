// SPDX-License-Identifier: Apache-2.0

// Package renewal plans how hosts renew their certificates by themselves: a timer on each
// host, and a signer on each control plane for the hosts without CA keys.
//
// On hosts it owns muster-renew.timer, muster-renew.service, muster-signer.service,
// /etc/muster/certificates.json and /etc/muster/hosts.
package renewal

import (
	"encoding/json"
	"net/netip"
	"slices"

	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/addons"
	"github.com/muster-project/muster/phases/balancer"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/phases/pools"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/vip"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the renewal phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "renewal" }

// About is the help text.
func (Phase) About() string { return "set up the renewal of certificates on each host" }

// ForJoin has a new control plane renew the certificates of all other hosts.
func (Phase) ForJoin(j phases.Join, t plan.Task) (plan.Task, bool) {
	return t, slices.Contains(j.New, t.Host)
}

// Plan returns the tasks of all hosts, and for each host without CA keys one on every
// control plane, which signs for no other host.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) {
	issued, err := certificates(c)
	if err != nil {
		return nil, err
	}
	var tasks []plan.Task
	for _, h := range c.Hosts {
		task, err := p.host(c, h, issued[h.Name])
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, task)
		if h.Has(inventory.ControlPlane) {
			continue
		}
		entry, err := entry(c, h, issued[h.Name])
		if err != nil {
			return nil, err
		}
		for _, signer := range signers(c) {
			tasks = append(tasks, plan.Task{
				Host: signer.Name, For: h.Name, Phase: p.Name(), Part: "sign-" + h.Name, Kind: plan.Prepare, Steps: step.List{entry},
				Needs: []plan.ID{preflight.Task(signer.Name)},
			})
		}
	}
	return tasks, nil
}

// signers returns the control planes that can be prepared for a host. One that cannot be
// reached need not keep a worker from joining: the others sign, and `muster apply` prepares
// it later.
func signers(c phases.Cluster) []inventory.Host {
	return slices.DeleteFunc(c.ControlPlanes(), func(h inventory.Host) bool {
		_, asked := c.Facts[h.Name]
		return !asked && slices.Contains(c.Down, h.Name)
	})
}

// certificates returns the certificate steps of all phases, by host.
func certificates(c phases.Cluster) (map[string][]certstep.Certificate, error) {
	all := make(map[string][]certstep.Certificate)
	for _, phase := range []phases.Phase{cert.Phase{}, balancer.Phase{}, vip.Phase{}, pools.Phase{}} {
		tasks, err := phase.Plan(c)
		if err != nil {
			return nil, err
		}
		for _, t := range tasks {
			for _, s := range t.Steps {
				if one, ok := s.(certstep.Certificate); ok {
					all[t.Host] = append(all[t.Host], one)
				}
			}
		}
	}
	return all, nil
}

// host returns the task that starts a host's timer, and its signer.
func (p Phase) host(c phases.Cluster, h inventory.Host, issued []certstep.Certificate) (plan.Task, error) {
	task := plan.Task{Host: h.Name, Phase: p.Name(), Needs: []plan.ID{cert.Task(h.Name)}}
	what, err := renews(c, h, issued)
	if err != nil {
		return task, err
	}
	files, err := phases.Files(
		phases.PathAndTemplate{Path: phases.Unit(templates.RenewService), Template: templates.RenewUnit{}},
		phases.PathAndTemplate{Path: phases.Unit(templates.RenewTimer), Template: templates.RenewTimerUnit{Validity: c.Valid(pki.Proxier("")).Validity}},
	)
	if err != nil {
		return task, err
	}
	task.Steps = append(append(step.List{what}, files...), units.Renewal().Step())
	if !h.Has(inventory.ControlPlane) {
		return task, nil
	}
	unit, err := phases.File(phases.Unit(templates.SignerService), templates.SignerUnit{Listen: signer(h)})
	task.Steps = append(task.Steps, unit, units.Signer().Step())
	for _, name := range c.Gone { // this host may have been off when they left
		task.Steps = append(task.Steps, Refuse(name))
	}
	return task, err
}

func signer(h inventory.Host) netip.AddrPort {
	return netip.AddrPortFrom(h.Address, templates.SignerPort)
}

// renews returns the file that lists what a host renews.
func renews(c phases.Cluster, h inventory.Host, issued []certstep.Certificate) (step.File, error) {
	what := renewal.Plan{Host: h.Name}
	if !h.Has(inventory.ControlPlane) {
		for _, other := range c.ControlPlanes() {
			what.Signers = append(what.Signers, signer(other))
		}
	}
	for _, one := range issued {
		one.Issuer = "" // the CA that signs decides
		what.Steps = append(what.Steps, one)
	}
	for _, s := range units.On(c.Inventory, h) {
		if slices.ContainsFunc(issued, func(one certstep.Certificate) bool { return slices.Contains(s.Inputs, one.CertPath) }) {
			what.Steps = append(what.Steps, s.Step())
		}
	}
	if h.Has(inventory.ControlPlane) {
		secrets, err := addons.Secrets(c)
		if err != nil {
			return step.File{}, err
		}
		if len(c.Pools) > 0 {
			secrets = append(secrets, pools.AutoscalerSecret(c))
		}
		for _, one := range secrets {
			one.Issuer = ""
			what.Steps = append(what.Steps, one)
		}
	}
	if h.IsNode() {
		what.Steps = append(what.Steps, kubelet.Fingerprints(c, h))
	}
	data, err := json.MarshalIndent(what, "", "  ")
	return step.File{Path: templates.RenewalPath, Mode: 0o644, Data: string(data) + "\n"}, err
}

// entry returns the file by which a signer renews the certificates of a host.
func entry(c phases.Cluster, h inventory.Host, issued []certstep.Certificate) (step.File, error) {
	what := templates.SignerHost{Since: c.Reused[h.Name]}
	for _, one := range issued {
		what.Certificates = append(what.Certificates, one.Request)
	}
	file, err := phases.File(templates.SignerHostPath(h.Name), what)
	file.Keep = c.RevokedUnknown // it may have a time that is not known now
	return file, err
}

// Refuse returns the step after which a control plane signs nothing for a host.
func Refuse(host string) step.Step { return step.Absent{Path: templates.SignerHostPath(host)} }
