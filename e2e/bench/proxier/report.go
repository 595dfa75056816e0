// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"strings"
	"text/template"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

//go:embed files/section.md.tmpl
var layout string

// section is what layout is rendered from.
type section struct {
	document.Place
	Kubernetes                          string
	Sizes                               []int
	Runs, MemoryMiB, Endpoints, Changes int
	Rows                                [][]string
}

// measurement is one row.
type measurement struct {
	title    string
	decimals int
	value    func(result) float64
}

func measurements() []measurement {
	ms := func(d time.Duration) float64 { return 1000 * d.Seconds() }
	return []measurement{
		{"cold start, s", 2, func(r result) float64 { return r.Cold.Seconds() }},
		{"one endpoint replaced, ms", 1, func(r result) float64 { return ms(document.Median(r.Changes)) }},
		{"peak resident memory, MB", 0, func(r result) float64 { return float64(r.PeakRSS) / 1e6 }},
		{"peak of its cgroup, MB", 0, func(r result) float64 { return float64(r.PeakMemory) / 1e6 }},
		{fmt.Sprintf("CPU time for %d changes, %s apart, ms", rollingEndpoints, rollingPause), 0, func(r result) float64 { return ms(r.RollingCPU) }},
		{"CPU time at rest, ms per s", 0, func(r result) float64 { return ms(r.RestCPU) / restTime.Seconds() }},
	}
}

func render(where document.Place, o options, all []result) ([]byte, error) {
	t, err := template.New("section").Parse(layout)
	if err != nil {
		return nil, err
	}
	s := section{Place: where, Kubernetes: kubernetes.Newest().Version, Sizes: o.sizes, Runs: o.runs, MemoryMiB: memoryMiB, Endpoints: perService, Changes: singleChanges}
	for _, m := range measurements() {
		row := []string{m.title}
		for _, size := range o.sizes {
			row = append(row, m.cell(size, all))
		}
		s.Rows = append(s.Rows, row)
	}
	var out bytes.Buffer
	err = t.Execute(&out, s)
	return out.Bytes(), err
}

// median is that of a contender's runs at a size.
func (m measurement) median(who contender, size int, all []result) (median float64, ran bool) {
	var values []float64
	for _, r := range all {
		if r.Contender == who && r.Services == size {
			values = append(values, m.value(r))
		}
	}
	return document.Median(values), values != nil
}

// cell has muster's median at a size, and kube-proxy's if it has run.
func (m measurement) cell(size int, all []result) string {
	ours, _ := m.median(muster, size, all)
	text := fmt.Sprintf("**%.*f**", m.decimals, ours)
	if theirs, ran := m.median(kubeNFT, size, all); ran {
		text += fmt.Sprintf(" (%.*f)", m.decimals, theirs)
	}
	return text
}

// headlines has the first three measurements at the first size.
func headlines(all []result) (rows []document.Headline) {
	size := all[0].Services
	for _, m := range measurements()[:3] {
		ours, _ := m.median(muster, size, all)
		if theirs, ran := m.median(kubeNFT, size, all); ran {
			what, _, _ := strings.Cut(m.title, ",")
			rows = append(rows, document.Headline{What: fmt.Sprintf("%d Services, %s", size, what), Peer: "kube-proxy, nftables", Ratio: ours / theirs})
		}
	}
	return rows
}
