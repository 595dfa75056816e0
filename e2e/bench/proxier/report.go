// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"text/template"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/kubernetes"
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
		{fmt.Sprintf("CPU time for %d of them, %s apart, ms", rollingEndpoints, rollingPause), 0, func(r result) float64 { return ms(r.RollingCPU) }},
		{"CPU time at rest, ms per s", 0, func(r result) float64 { return ms(r.RestCPU) / restTime.Seconds() }},
		{"peak resident memory, MB", 0, func(r result) float64 { return float64(r.PeakRSS) / 1e6 }},
		{"peak of its cgroup, MB", 0, func(r result) float64 { return float64(r.PeakMemory) / 1e6 }},
		{"connections to a ClusterIP per s", 0, func(r result) float64 { return r.Data.rate() }},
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

// cell has muster's median at a size, and kube-proxy's if it has run.
func (m measurement) cell(size int, all []result) string {
	values := map[contender][]float64{}
	for _, r := range all {
		if r.Services == size {
			values[r.Contender] = append(values[r.Contender], m.value(r))
		}
	}
	text := fmt.Sprintf("**%.*f**", m.decimals, document.Median(values[muster]))
	if peer := values[kubeNFT]; peer != nil {
		text += fmt.Sprintf(" (%.*f)", m.decimals, document.Median(peer))
	}
	return text
}
