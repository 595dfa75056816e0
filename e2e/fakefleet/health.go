// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/templates"
)

// Poison is a word with which a service starts and does not do its job, if its unit or one of its inputs has it.
const Poison = "poison"

// examine has the probes of the machine's services.
func (p *process) examine() diagnose.Examination {
	probes := diagnose.Probes{}
	_ = p.locked(func() error { // a process that was killed sends no answer
		for _, s := range units.All() {
			switch {
			case !p.exists(templates.UnitDir + "/" + s.Unit):
			case !p.active(s.Unit):
				probes[s.Unit] = diagnose.About(s.Unit, "unit-down", s.Unit+" does not run")
			case p.units[s.Unit].poisoned:
				probes[s.Unit] = diagnose.About(s.Unit, "service-fails", s.Unit+" is poisoned")
			default:
				probes[s.Unit] = nil
			}
		}
		if p.nodeReady() {
			probes["node"] = nil
		}
		return nil
	})
	return diagnose.Examination{Probes: probes}
}

func (m *Machine) poisoned(unit string) bool {
	files := []string{templates.UnitDir + "/" + unit}
	for _, s := range units.All() {
		if s.Unit == unit {
			files = append(files, s.Inputs...)
		}
	}
	return slices.ContainsFunc(files, func(file string) bool { return strings.Contains(m.read(file), Poison) })
}

// createForTest answers the calls for a test pod or Service, which the model has as an address only.
func (p *process) createForTest(r protocol.Request, w *protocol.Writer) error {
	addresses := []netip.Addr{p.Address}
	if r.Op == protocol.OpTestService {
		return w.Value(connectivity.Service{Name: "test", Addresses: addresses})
	}
	err := p.locked(func() error {
		p.fleet.counts.TestPods++
		return nil
	})
	if err != nil {
		return err
	}
	return w.Value(diagnose.Pod{UID: "test", Addresses: addresses})
}
