// SPDX-License-Identifier: Apache-2.0

package main

import (
	"slices"
	"strings"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/phases/preflight"
)

// together returns one finding for all hosts that have the same, with a short list of them.
func together(findings []preflight.Finding) []preflight.Finding {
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
		kinds[i].Host = cluster.ShortList(hosts[f])
	}
	return kinds
}

// podFaults returns the first finding of each kind, with the other hosts that have one of that kind.
func podFaults(e *cluster.PodsError) string {
	with := map[string][]string{}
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
				f.Evidence = append(slices.Clip(f.Evidence), "also on "+cluster.ShortList(hosts[1:]))
			}
			text.WriteString("\n" + findingText(h.Name, f))
			delete(with, f.Fault)
		}
	}
	for _, line := range e.Events {
		text.WriteString("\n" + prose.Wrap("", line))
	}
	return text.String()
}
