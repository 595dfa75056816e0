// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/phases/preflight"
)

// printWarnings prints the warnings of `muster check` for hosts that a run installs.
func (s *session) printWarnings(have cluster.State, g cluster.Goal, flags runFlags) error {
	converge, is := g.(cluster.Converge)
	if !is {
		return nil
	}
	hosts := slices.DeleteFunc(slices.Clone(s.orAll(converge.Hosts)), func(name string) bool { return !flags.installs && !have.New([]string{name}) })
	if len(hosts) == 0 {
		return nil
	}
	var text strings.Builder
	if err := printFindings(&text, together(s.Warnings(have, hosts, converge.Ignore))); err != nil {
		return err
	}
	_, err := fmt.Fprint(s.err, foldWords(text.String(), columnsOf(s.err)))
	return err
}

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

// testPods tests the named nodes, or all, and prints the result or what was found.
func (s *session) testPods(ctx context.Context, have cluster.State, hosts []string) error {
	log := func(text string) {
		fmt.Fprintln(s.err, foldWords(fmt.Sprintf("%6.1fs  %s", time.Since(s.begun).Seconds(), text), columnsOf(s.err))) //nolint:errcheck // progress that is not read is no fault
	}
	stop := logNames(func() []string { return s.orAll(hosts) }, pendingAfter, silence, func(names string) { log("testing pods on " + names) })
	result, err := s.TestPods(ctx, have, cluster.PodTest{Hosts: hosts, Timeout: healthTime, Report: func(fault string) { log("pods do not work yet: " + fault) }})
	stop()
	var failed *cluster.PodsError
	if errors.As(err, &failed) {
		_, unwritten := fmt.Fprintln(s.err, podFaults(failed))
		return errors.Join(err, unwritten)
	}
	if len(result.Passed) > 0 {
		log(fmt.Sprintf("test pods on %s start, and reach other pods, the API and DNS", plural(len(result.Passed), "node")))
	}
	if result.Untested != "" {
		log("pods were not tested: " + result.Untested)
	}
	return err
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
		text.WriteString("\n" + wrap("", line))
	}
	return text.String()
}
