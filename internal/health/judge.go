// SPDX-License-Identifier: Apache-2.0

package health

import (
	"cmp"
	"slices"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// Objects is the subject of drift in the API, which can affect any host.
const Objects = "objects"

// asideUnits are not on the way of a user's request; see fault.Aside.
var asideUnits = []string{workerpool.Unit, templates.ApproverService, templates.SignerService, templates.BackupTimer, templates.RenewTimer, templates.VIPService}

func severityOf(f diagnose.Finding) fault.Severity { return cmp.Or(f.Severity, f.Fault.Severity()) }

var (
	faults    = diagnose.Faults()
	unitOrder = units.Units(units.All()) // in the order in which they depend on each other
)

// Compare orders findings so that a cause precedes its symptoms.
func Compare(a, b *diagnose.Finding) int {
	row := func(f *diagnose.Finding) int {
		return slices.IndexFunc(faults, func(row diagnose.Fault) bool { return row.Code == f.Fault })
	}
	specific := min(len(b.Subject), 1) - min(len(a.Subject), 1)
	return cmp.Or(a.Fault.Rank()-b.Fault.Rank(), row(a)-row(b), specific, slices.Index(unitOrder, a.Subject)-slices.Index(unitOrder, b.Subject))
}

// placed is a finding with its host.
type placed struct {
	*diagnose.Finding
	host *Host
}

func (p placed) id() diagnose.Cause {
	return diagnose.Cause{Host: p.host.Name, Fault: p.Fault, Subject: p.Subject}
}

func (p placed) is(class fault.Class) bool { return p.Fault.Class() == class }

// siblings returns how many findings of the same fault its host has.
func (p placed) siblings() (n int) {
	for _, f := range p.host.Findings {
		if f.Fault == p.Fault {
			n++
		}
	}
	return n
}

// sorted returns all findings, causes first. Of two hosts that do not reach each other, the one with more failures is the cause.
func sorted(hosts []Host) []placed {
	var all []placed
	for i := range hosts {
		for k := range hosts[i].Findings {
			all = append(all, placed{&hosts[i].Findings[k], &hosts[i]})
		}
	}
	slices.SortStableFunc(all, func(a, b placed) int {
		if c := Compare(a.Finding, b.Finding); c != 0 || !a.is(fault.Traffic) {
			return c
		}
		return b.siblings() - a.siblings()
	})
	return all
}

// judge gives each finding its severity, and its cause if it is a symptom. noAPI is set if no API server serves.
func judge(hosts []Host, noAPI bool) {
	var causes []placed
	for _, f := range sorted(hosts) {
		f.Severity, f.CausedBy = "", nil
		f.Severity = severityOf(*f.Finding)
		i := -1
		if f.Severity == fault.Error {
			i = slices.IndexFunc(causes, func(c placed) bool { return (c.host == f.host || c.host.Name == f.Subject) && c.explains(f) })
			if i < 0 {
				i = slices.IndexFunc(causes, func(c placed) bool { return c.reaches(f, noAPI) && c.explains(f) })
			}
		}
		if i >= 0 {
			f.CausedBy = new(causes[i].id())
			causes[i].Severity = fault.Error
		} else if f.Severity == fault.Error || f.is(fault.Suspect) {
			causes = append(causes, f)
		}
	}
}

// explains reports whether a finding can cause a later one.
func (p placed) explains(f placed) bool {
	switch {
	case p.Fault == fault.QuorumLost:
		return true
	case p.Fault == f.Fault && p.Fault == fault.DiskFull, p.Fault == fault.APIIsolated && f.Fault == fault.APICutOff:
		return true
	case f.Fault == fault.NodeLost, f.Fault == fault.NodeOutOfService, f.Fault == fault.NodeUnlisted: // whose remedies are needed too
		return false
	case f.is(fault.Root):
		return false
	case p.is(fault.Aside), slices.Contains(asideUnits, p.Subject):
		return p.Subject == templates.SignerService && f.Fault == fault.Renewal
	case p.Subject == "forwarding", p.Fault == fault.ConntrackFull:
		return f.is(fault.Traffic)
	case f.is(fault.Aside):
		return (p.is(fault.Root) || p.is(fault.Suspect)) && !slices.Contains(unitOrder, p.Subject)
	}
	return true
}

// reaches reports whether a finding can affect the host of another one.
func (p placed) reaches(f placed, noAPI bool) bool {
	server := slices.Contains(p.host.Roles, string(inventory.ControlPlane)) || slices.Contains(p.host.Roles, string(inventory.Etcd))
	switch {
	case p.Fault == fault.QuorumLost:
		return f.Fault != fault.HostUnreachable
	case p.Fault == f.Fault && p.Subject == f.Subject:
		return false
	case p.Subject == diagnose.SubjectLeases && f.Fault == fault.HeartbeatLost:
		return true
	case server && (noAPI || p.Subject == Objects || p.Fault == fault.LastRun || p.Fault == fault.KeysLost || f.Fault == fault.Renewal):
		return f.Fault != fault.UnitDown || noAPI
	}
	return f.is(fault.Traffic) && f.Subject == "" && p.Severity == fault.Error
}

// OnlyWarns reports whether a finding is no error, and cannot cause one.
func OnlyWarns(f *diagnose.Finding) bool { return f.Fault.Class() == fault.Harmless }
