// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"strings"

	xssh "golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/templates"
)

// followMark gives the machine's node the name under which it was installed. The members of pools have names of their own.
func (m *Machine) followMark() {
	if m.reported != "" || !m.active(templates.KubeletService) {
		return
	}
	if name := preflight.HostName(m.read(facts.ClusterFile)); name != "" {
		m.node, m.fleet.byNode[name] = name, m
	}
}

// startupTaint returns a further field for the spec with which a member registers.
func (m *Machine) startupTaint() string {
	if !strings.Contains(m.read(templates.KubeletConfigPath), workerpool.StartupTaint) {
		return ""
	}
	return ", taints: [{key: " + workerpool.StartupTaint + ", effect: NoSchedule}]"
}

// noteDeparture takes a member that is being reset out of its lane: it does not restart, and will not return.
func (p *process) noteDeparture(steps step.List) {
	if len(steps) == 0 {
		return
	}
	if _, resets := steps[0].(step.StopUnits); resets {
		_ = p.locked(func() error { // a process that was killed has no effect
			p.lane.excused = p.lane.excused || p.node != p.Name
			return nil
		})
	}
}

// HostKey returns the public key of the machine's SSH server.
func (m *Machine) HostKey() string {
	return strings.TrimSpace(string(xssh.MarshalAuthorizedKey(m.server.HostKeys[0].PublicKey())))
}

// API returns the API as a service on the machine sees it, until the machine is turned off.
func (m *Machine) API() kube.API {
	p, _ := m.spawn()
	return p
}
