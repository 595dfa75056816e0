// SPDX-License-Identifier: Apache-2.0

package health

import (
	"cmp"
	"slices"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// Objects is the subject of drift in the API, which can affect any host.
const Objects = "objects"

var (
	// intended are faults that a person wants so, or that only limit the test.
	intended = []string{"node-cordoned", "other-release", "other-version", "pods-untested", "work-untested", "kubelet-untested"}
	// suspects are warnings, unless they can explain an error.
	suspects = []string{"host-check", "conntrack-full", "keys-lost", "last-run", "drift"}
	// warnings explain nothing.
	warnings = []string{"dns-upstream", "addon-down", "apply-fails", "quorum-down", "workers-closed", "pool-strays", "policies-ignored"}
	// aside are faults and units that are not on the way of a user's request.
	aside = []string{
		"backup-fails", "renewal", "certificates-end", "version-skew", "node-unlisted", "api-cut-off", "pool-stuck", "pools-paused", workerpool.Unit,
		templates.ApproverService, templates.SignerService, templates.BackupTimer, templates.RenewTimer, templates.VIPService,
	}
	// traffic are the faults of connections from pods, whose other end may be on any host.
	traffic = []string{"route-unusable", "pods-apart", "pods-mtu", "pod-api", "service-stale", "dns-stale", "dns-host", "wait", "pod-dns"}

	// order has causes before their symptoms, and among causes the remedy that loses least first. At "" are all
	// other faults, in the order of their table.
	order = slices.Concat(
		[]string{"quorum-lost", "data-lost", "host-unreachable", "not-installed", "other-mark", "unit-frozen", "port-blocked", "disk-read-only", "disk-full"},
		suspects, []string{"unit-down", "api-isolated", "etcd-member", "etcd-full", "service-fails", "", "pod-logs"}, traffic,
	)
)

func severityOf(f diagnose.Finding) diagnose.Severity {
	switch {
	case f.Severity != "":
		return f.Severity
	case slices.Contains(intended, f.Fault):
		return diagnose.Info
	case slices.Contains(suspects, f.Fault), slices.Contains(warnings, f.Fault):
		return diagnose.Warning
	}
	return diagnose.Error
}

func rank(f diagnose.Finding) int {
	if i := slices.Index(order, f.Fault); i >= 0 {
		return i
	}
	return slices.Index(order, "")
}

var (
	faults    = diagnose.Faults()
	unitOrder = units.Units(units.All()) // in the order in which they depend on each other
)

// Compare orders findings so that a cause precedes its symptoms.
func Compare(a, b *diagnose.Finding) int {
	row := func(f *diagnose.Finding) int {
		return slices.IndexFunc(faults, func(row diagnose.Fault) bool { return row.Name == f.Fault })
	}
	specific := min(len(b.Subject), 1) - min(len(a.Subject), 1)
	return cmp.Or(rank(*a)-rank(*b), row(a)-row(b), specific, slices.Index(unitOrder, a.Subject)-slices.Index(unitOrder, b.Subject))
}

// placed is a finding with its host.
type placed struct {
	*diagnose.Finding
	host *Host
}

func (p placed) id() diagnose.Cause {
	return diagnose.Cause{Host: p.host.Name, Fault: p.Fault, Subject: p.Subject}
}

func (p placed) in(group []string) bool {
	return slices.Contains(group, p.Fault) || slices.Contains(group, p.Subject)
}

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
		if c := Compare(a.Finding, b.Finding); c != 0 || !a.in(traffic) {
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
		if f.Severity == diagnose.Error {
			i = slices.IndexFunc(causes, func(c placed) bool { return (c.host == f.host || c.host.Name == f.Subject) && c.explains(f) })
			if i < 0 {
				i = slices.IndexFunc(causes, func(c placed) bool { return c.reaches(f, noAPI) && c.explains(f) })
			}
		}
		if i >= 0 {
			f.CausedBy = new(causes[i].id())
			causes[i].Severity = diagnose.Error
		} else if f.Severity == diagnose.Error || f.in(suspects) {
			causes = append(causes, f)
		}
	}
}

// explains reports whether a finding can cause a later one.
func (p placed) explains(f placed) bool {
	switch {
	case p.Fault == "quorum-lost":
		return true
	case p.Fault == f.Fault && p.Fault == "disk-full", p.Fault == "api-isolated" && f.Fault == "api-cut-off":
		return true
	case f.Fault == "node-lost", f.Fault == "node-out-of-service", f.Fault == "node-unlisted": // whose remedies are needed too
		return false
	case rank(*f.Finding) < slices.Index(order, suspects[0]): // nothing in a cluster causes these
		return false
	case p.in(aside):
		return p.Subject == templates.SignerService && f.Fault == "renewal"
	case p.Subject == "forwarding", p.Fault == "conntrack-full":
		return f.in(traffic)
	case slices.Contains(aside, f.Fault):
		return rank(*p.Finding) <= slices.Index(order, "drift") && !slices.Contains(unitOrder, p.Subject)
	}
	return true
}

// reaches reports whether a finding can affect the host of another one.
func (p placed) reaches(f placed, noAPI bool) bool {
	server := slices.Contains(p.host.Roles, string(inventory.ControlPlane)) || slices.Contains(p.host.Roles, string(inventory.Etcd))
	switch {
	case p.Fault == "quorum-lost":
		return f.Fault != "host-unreachable"
	case p.Fault == f.Fault && p.Subject == f.Subject:
		return false
	case server && (noAPI || p.Subject == Objects || p.Fault == "last-run" || p.Fault == "keys-lost" || f.Fault == "renewal"):
		return f.Fault != "unit-down" || noAPI
	}
	return f.in(traffic) && f.Subject == "" && p.Severity == diagnose.Error
}

// OnlyWarns reports whether a finding is no error, and cannot cause one.
func OnlyWarns(f *diagnose.Finding) bool { return slices.Contains(warnings, f.Fault) }
