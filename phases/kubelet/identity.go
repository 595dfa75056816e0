// SPDX-License-Identifier: Apache-2.0

package kubelet

import (
	"slices"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/plan"
)

// Fingerprints notes the certificates by which the API servers know the host. Once it
// is dead and another machine has its name, they are refused.
func Fingerprints(c phases.Cluster, h inventory.Host) certstep.Fingerprints {
	certs := []string{step.KubeletClientCert}
	for _, r := range []pki.Request{pki.Flannel(h.Name), pki.Proxier(h.Name), pki.Balancer(h.Name)} {
		certs = append(certs, phases.PKI(r.CertFile()))
	}
	return certstep.Fingerprints{As: c.AsKubelet(), Node: h.Name, Certs: certs}
}

// accept returns a task for each control plane if the host joins under a name that the
// API servers refuse, as a machine of that name has left.
func accept(c phases.Cluster, h inventory.Host) ([]plan.Task, error) {
	if !slices.Contains(c.Returning, h.Name) {
		return nil, nil
	}
	files, err := controlplane.Authorization(c)
	if err != nil {
		return nil, err
	}
	var tasks []plan.Task
	for _, server := range c.ControlPlanes() {
		if server.Name == h.Name {
			continue // its API server starts with the same files
		}
		tasks = append(tasks, plan.Task{
			Host: server.Name, For: h.Name, Phase: Phase{}.Name(), Part: "accept-" + h.Name, Steps: files,
			Needs: []plan.ID{cert.Task(server.Name)},
		})
	}
	return tasks, nil
}
