// SPDX-License-Identifier: Apache-2.0

package render

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/phases/preflight"
)

// Findings shows each check once, with the hosts that differ from it: what
// was found are sentences, and most hosts have the same faults.
func Findings(out io.Writer, findings []preflight.Finding) error {
	var checks []string
	byCheck := map[string][]preflight.Finding{}
	for _, f := range findings {
		if byCheck[f.Check] == nil {
			checks = append(checks, f.Check)
		}
		byCheck[f.Check] = append(byCheck[f.Check], f)
	}
	var text strings.Builder
	for _, check := range checks {
		var measured []string
		hosts := map[string][]string{}
		for _, f := range byCheck[check] {
			if hosts[f.Measured] == nil {
				measured = append(measured, f.Measured)
			}
			hosts[f.Measured] = append(hosts[f.Measured], f.Host)
		}
		for i, m := range measured {
			measured[i] = prose.Wrap("  ", strings.Join(hosts[m], ", ")+": "+m)
		}
		f := byCheck[check][0]
		text.WriteString(CheckText(preflight.Explanation{Name: check, Severity: f.Severity, Wanted: f.Wanted, Remedy: f.Remedy}, measured...) + "\n")
	}
	_, err := io.WriteString(out, text.String())
	return err
}

// CheckText is a check with what was measured, which is in lines already.
func CheckText(c preflight.Explanation, measured ...string) string {
	return prose.Wrap("", fmt.Sprintf("%s: %s", c.Severity, c.Name)) + strings.Join(measured, "") + prose.Wrap("  ", "wanted: "+c.Wanted) + prose.Wrap("  ", "next: "+c.Remedy)
}

// FindingText returns a finding after what it is about, which may be empty.
func FindingText(about string, f diagnose.Finding) string {
	parts := slices.DeleteFunc([]string{about, f.Link, f.Says}, func(part string) bool { return part == "" })
	lines := prose.Wrap("", strings.Join(parts, ": "))
	for _, line := range f.Evidence {
		lines += prose.Wrap("    ", line)
	}
	return lines + prose.Wrap("  ", "next: "+f.Remedy)
}

// Unfit returns the findings of an UnfitError.
func Unfit(err error) []preflight.Finding {
	var unfit *cluster.UnfitError
	if errors.As(err, &unfit) {
		return unfit.Findings
	}
	return nil
}

// Together returns one finding for all hosts that have the same, with a short list of them.
func Together(findings []preflight.Finding) []preflight.Finding {
	var kinds []preflight.Finding
	hosts := map[preflight.Finding][]string{}
	for _, f := range findings {
		name := f.Host
		if f.Host = ""; hosts[f] == nil {
			kinds = append(kinds, f)
		}
		hosts[f] = append(hosts[f], name)
	}
	for i, f := range kinds {
		kinds[i].Host = prose.ShortList(hosts[f])
	}
	return kinds
}

// PodFaults returns the first finding of each kind, with the other hosts that have one of that kind.
func PodFaults(e *cluster.PodsError) string {
	with := map[fault.Code][]string{}
	for _, h := range e.Hosts {
		for _, f := range h.Findings {
			with[f.Fault] = slices.Compact(append(with[f.Fault], h.Name))
		}
	}
	var text strings.Builder
	for _, h := range e.Hosts {
		for _, f := range h.Findings {
			hosts := with[f.Fault]
			if len(hosts) == 0 {
				continue
			}
			if len(hosts) > 1 {
				f.Evidence = append(slices.Clip(f.Evidence), "also on "+prose.ShortList(hosts[1:]))
			}
			text.WriteString("\n" + FindingText(h.Name, f))
			delete(with, f.Fault)
		}
	}
	for _, line := range e.Events {
		text.WriteString("\n" + prose.Wrap("", line))
	}
	return text.String()
}
