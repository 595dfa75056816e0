// SPDX-License-Identifier: Apache-2.0

package health

import (
	"cmp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/text/prose"
)

// Issue is a finding that no other one explains, with all hosts that have it.
type Issue struct {
	diagnose.Finding
	Hosts []string `json:"hosts"`
	// Symptoms have no symptoms of their own.
	Symptoms []Issue `json:"symptoms,omitempty"`
	// Otherwise is the remedy of the first symptom, if the finding is only likely to be its cause.
	Otherwise string `json:"otherwise,omitempty"`
}

// Issues returns each cause once, the errors first. A symptom stands alone if the status lacks the host of its cause.
func (s Status) Issues() []Issue {
	var all []Issue
	at := map[diagnose.Cause]int{}
	for _, f := range sorted(s.Hosts) {
		i, explained := at[*cmp.Or(f.CausedBy, &diagnose.Cause{})]
		if !explained {
			all, at[f.id()] = merge(all, f)
			continue
		}
		all[i].Symptoms, _ = merge(all[i].Symptoms, f)
		if all[i].Fault.Class() == fault.Suspect {
			all[i].Otherwise = cmp.Or(all[i].Otherwise, f.Remedy)
		}
	}
	for _, h := range s.Hosts {
		if units := h.unexplainedUnits(); len(units) > 0 {
			f := diagnose.About("", fault.UnitDown, "not running: "+strings.Join(units, ", "))
			f.Link, f.Remedy = "", "`muster apply` starts what is missing"
			all, _ = merge(all, placed{f, &h})
		}
	}
	severities := []fault.Severity{fault.Error, fault.Warning, fault.Info}
	slices.SortStableFunc(all, func(a, b Issue) int {
		return slices.Index(severities, a.Severity) - slices.Index(severities, b.Severity)
	})
	return all
}

// merge adds a finding to the issue with the same text, or appends one. It returns the index of that issue.
func merge(all []Issue, f placed) ([]Issue, int) {
	own := *f.Finding
	own.Severity = severityOf(own)
	i := slices.IndexFunc(all, func(have Issue) bool {
		return have.Says == own.Says && have.Remedy == own.Remedy && have.Severity == own.Severity && slices.Equal(have.Evidence, own.Evidence)
	})
	if i < 0 {
		return append(all, Issue{Finding: own, Hosts: []string{f.host.Name}}), len(all)
	}
	all[i].Hosts = append(all[i].Hosts, f.host.Name)
	return all, i
}

// unexplainedUnits returns the units that do not run and have no finding, as those without a unit file.
func (h Host) unexplainedUnits() []string {
	return slices.DeleteFunc(slices.Clone(h.Units), func(unit string) bool {
		return slices.ContainsFunc(h.Findings, func(f diagnose.Finding) bool { return strings.HasPrefix(unit, f.Subject+" ") })
	})
}

// SymptomLines returns a line for each of the first symptoms.
func (i Issue) SymptomLines() []string {
	var lines []string
	for _, s := range i.Symptoms {
		lines = append(lines, prose.ShortList(s.Hosts)+": "+s.Says)
	}
	return prose.FirstLines(lines, 8)
}
