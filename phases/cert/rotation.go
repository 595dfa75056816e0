// SPDX-License-Identifier: Apache-2.0

package cert

import (
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// replaced returns the steps by which a control plane has both generations of the CAs that
// are replaced, and then trusts and signs with what the rotation says.
func replaced(c phases.Cluster, h inventory.Host) step.List {
	if len(c.CARotation.CAs) == 0 {
		return nil
	}
	dir := phases.PKI(pki.RotationDir)
	var steps step.List
	if len(c.Facts[h.Name].Rotation) == 0 { // an interrupted removal may have left some files
		steps = append(steps, step.Absent{Path: dir, Whole: true})
	}
	steps = append(steps, step.Directory{Path: dir, Mode: 0o755})
	for _, ca := range c.CARotation.CAs {
		steps = append(steps, generations(c, h, ca)...)
	}
	if c.CARotation.OnlyCreates() {
		return steps
	}
	for _, ca := range c.CARotation.CAs {
		current := certstep.CurrentCA{
			CA: ca, Trust: c.CARotation.Trust, Sign: c.Signs(h.Name, ca), Owner: ownerOf(ca), Restart: readers(ca),
		}
		switch {
		case ca == pki.Kubernetes:
			current.RestartToTrust = []string{templates.ControllerManagerService} // which publishes the CAs to pods
		case ca != pki.KubeletServing:
		case !c.ReadsCAsAgain():
			current.RestartToTrust = []string{templates.APIServerService}
		case c.CARotation.Sign[ca] != "":
			steps = append(steps, certstep.CALoaded{CA: ca, Sign: c.CARotation.Sign[ca]})
		}
		steps = append(steps, current)
	}
	return steps
}

// generations returns the steps by which a control plane has both generations of a CA: its own
// ones, which a restore may have given to another owner, or copies. If no control plane has
// them, the one that others copy from creates them.
func generations(c phases.Cluster, h inventory.Host, ca pki.CA) step.List {
	former, next := ca.Of(pki.Former), ca.Of(pki.New)
	_, has := c.Facts[h.Name].Rotation[ca]
	_, exists := c.Replacement("", ca)
	if !has && (exists || h.Name != c.ControlPlane().Name) {
		steps := step.List{shared(former), shared(next)}
		if ca != pki.ServiceAccounts {
			steps = append(steps, shared(ca.Bridge()))
		}
		return steps
	}
	var steps step.List
	if !has {
		steps = step.List{
			etcdstep.Copied{From: phases.PKI(ca.CertFile()), To: phases.PKI(former.CertFile())},
			etcdstep.Copied{From: phases.PKI(ca.KeyFile()), To: phases.PKI(former.KeyFile())},
		}
	}
	steps = append(steps, created(former, ""), created(next, c.CARotation.Algorithm))
	if ca != pki.ServiceAccounts {
		steps = append(steps, certstep.BridgeCertificate{CA: ca})
	}
	return steps
}

// created returns the step that creates a CA, or the key of service accounts, if the host does
// not have it.
func created(ca pki.CA, algorithm pki.Algorithm) step.Step {
	cert, key, owner := phases.PKI(ca.CertFile()), phases.PKI(ca.KeyFile()), ownerOf(ca.Base())
	if ca.Base() == pki.ServiceAccounts {
		return certstep.SigningKey{PrivatePath: key, PublicPath: cert, Owner: owner, Algorithm: algorithm}
	}
	return certstep.Authority{CA: ca, CertPath: cert, KeyPath: key, Owner: owner, Algorithm: algorithm}
}

// shared returns the step that copies a CA from another control plane.
func shared(ca pki.CA) step.Step {
	return certstep.SharedKey{CA: ca, CertPath: phases.PKI(ca.CertFile()), KeyPath: phases.PKI(ca.KeyFile()), Owner: ownerOf(ca.Base())}
}

// readers are the units that read the key of a CA only when they start, apart from the
// controller manager, which has another unit file for another key.
func readers(ca pki.CA) []string {
	switch ca {
	case pki.Kubernetes, pki.Etcd:
		return []string{templates.SignerService}
	case pki.ServiceAccounts:
		return []string{templates.APIServerService}
	}
	return nil
}

// Retire returns the tasks that end a rotation when all hosts trust one generation only: they
// delete the other one.
func Retire(c phases.Cluster) []plan.Task {
	published := plan.Task{
		Host: c.ControlPlane().Name, Phase: Phase{}.Name(), Part: "published", Steps: step.List{certstep.PublishedCAs{As: c.AsAdmin()}},
	}
	tasks := []plan.Task{published}
	for _, h := range c.ControlPlanes() {
		tasks = append(tasks, plan.Task{
			Host: h.Name, Phase: Phase{}.Name(), Part: "retire", Needs: []plan.ID{published.ID()},
			Steps: step.List{step.Absent{Path: phases.PKI(pki.RotationDir), Whole: true}},
		})
	}
	return tasks
}
