// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	_ "embed"
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// place is what was tested, and where.
type place struct {
	document.Place
	Kubernetes string
	Bundle     string
	Workers    int
	MemoryMiB  int
}

func (w *work) describe(here document.Place) place {
	return place{Place: here, Kubernetes: kubernetes.Newest().Version, Bundle: w.bundle, Workers: len(zones()), MemoryMiB: memoryMiB}
}

// The states of lines that have no result.
const (
	excluded state = "left out"
	notRun   state = "not run"
)

// line is a spec that did not pass, with the reason.
type line struct {
	Name, Reason string
	State        state
}

// section is what files/section.md.tmpl is rendered from.
type section struct {
	place
	Date   string
	Totals []total
	SIGs   []sigSection
}

// sigSection is the part of one SIG.
type sigSection struct {
	Name   string
	Totals []total // by group
	Lines  []line  // failed, retried, skipped, then left out
}

// total counts some specs.
type total struct {
	Name                                               string
	Passed, Retried, Failed, Skipped, NotRun, Excluded int
}

func (t *total) add(s state) {
	switch s {
	case passed:
		t.Passed++
	case retried:
		t.Retried++
	case failed:
		t.Failed++
	case skipped:
		t.Skipped++
	case excluded:
		t.Excluded++
	default:
		t.NotRun++
	}
}

//go:embed files/section.md.tmpl
var sectionTemplate string

func render(where place, specs []spec, results map[string]result) ([]byte, error) {
	funcs := template.FuncMap{"cell": cell}
	t, err := template.New("section").Funcs(funcs).Parse(sectionTemplate)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = t.Execute(&out, summary(where, specs, results))
	return out.Bytes(), err
}

func summary(where place, specs []spec, results map[string]result) section {
	var last time.Time
	for _, r := range results {
		if r.Ended.After(last) {
			last = r.Ended
		}
	}
	s := section{place: where, Date: last.UTC().Format(time.DateOnly)}
	s.Totals = slices.Concat(
		count(specs, results, func(one spec) string {
			if one.conformance() {
				return "**all [Conformance]**"
			}
			return "**all others**, of " + network
		}),
		count(specs, results, func(one spec) string { return one.sig }),
	)
	sigs := map[string][]spec{}
	for _, one := range specs {
		sigs[one.sig] = append(sigs[one.sig], one)
	}
	for _, name := range slices.Sorted(maps.Keys(sigs)) {
		sig := sigSection{Name: name, Totals: count(sigs[name], results, func(one spec) string { return one.group })}
		for _, want := range []state{failed, retried, skipped, excluded} {
			for _, one := range sigs[name] {
				if l := lineOf(one, results); l.State == want {
					sig.Lines = append(sig.Lines, l)
				}
			}
		}
		s.SIGs = append(s.SIGs, sig)
	}
	return s
}

// count returns a total for each name that nameOf has for the specs, sorted by it.
func count(specs []spec, results map[string]result, nameOf func(spec) string) []total {
	totals := map[string]total{}
	for _, one := range specs {
		t := totals[nameOf(one)]
		t.Name = nameOf(one)
		t.add(lineOf(one, results).State)
		totals[t.Name] = t
	}
	return slices.SortedFunc(maps.Values(totals), func(a, b total) int { return cmp.Compare(a.Name, b.Name) })
}

// localKubectl matches the part of a failed command that has this computer's paths.
var localKubectl = regexp.MustCompile(`\S*/kubectl( --(server|kubeconfig)=\S+)*`)

// objectDump matches an API object that a spec prints at the end of its error, with the times and pointers of one run.
var objectDump = regexp.MustCompile(`(?s): &?v1\.\w+\{.*`)

func lineOf(one spec, results map[string]result) line {
	l := line{Name: strings.TrimPrefix(one.name, "["+one.sig+"] "), State: excluded, Reason: leftOut(one)}
	if l.Reason != "" {
		return l
	}
	r := results[one.name]
	l.State, l.Reason = cmp.Or(r.State, notRun), localKubectl.ReplaceAllString(r.Reason, "kubectl")
	l.Reason = objectDump.ReplaceAllString(l.Reason, "")
	if r.State == failed && r.At != "" {
		l.Reason += " (" + r.At + ")"
	}
	return l
}

// cell makes a text one cell of a Markdown table.
func cell(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	const longest = 400
	if runes := []rune(text); len(runes) > longest {
		text = string(runes[:longest]) + "..."
	}
	return strings.NewReplacer("|", `\|`, "<", "&lt;", "`", "'").Replace(text)
}
