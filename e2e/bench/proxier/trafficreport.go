// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"slices"
	"text/template"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

//go:embed files/traffic.md.tmpl
var trafficLayout string

// trafficSection is what trafficLayout is rendered from.
type trafficSection struct {
	document.Place
	Kubernetes                                     string
	Services, Runs, MessageBytes, Batch, TableBits int
	RunTime                                        time.Duration
	Values, Ratios                                 [][]string
}

// quantity is a row of both tables.
type quantity struct {
	title, timeTitle string
	times            func(trafficRun) []time.Duration
	shown            func(seconds float64) float64
}

func quantities() []quantity {
	return []quantity{
		{
			title: "new connections per s", timeTitle: "time of a new connection",
			times: func(r trafficRun) []time.Duration { return r.Connection },
			shown: func(seconds float64) float64 { return 1 / seconds },
		},
		{
			title: "99th percentile of a connection, µs", timeTitle: "99th percentile of a connection",
			times: func(r trafficRun) []time.Duration { return []time.Duration{r.P99} },
			shown: func(seconds float64) float64 { return seconds * 1e6 },
		},
		{
			title: "throughput of one connection, MB/s", timeTitle: "time to transfer a megabyte",
			times: func(r trafficRun) []time.Duration { return r.Block },
			shown: func(seconds float64) float64 { return blockBytes / seconds / 1e6 },
		},
	}
}

// values returns a contender's figure in each run.
func (t trafficRuns) values(q quantity, who contender) (all []float64) {
	for _, r := range t[who] {
		all = append(all, q.shown(document.Median(q.times(r)).Seconds()))
	}
	return all
}

// ratios returns muster's time divided by a peer's, in each run. It compares slices of the same round.
func (t trafficRuns) ratios(q quantity, peer contender) (all []float64) {
	for i, r := range t[muster] {
		theirs := q.times(t[peer][i])
		var rounds []float64
		for round, ours := range q.times(r) {
			rounds = append(rounds, ours.Seconds()/theirs[round].Seconds())
		}
		all = append(all, document.Median(rounds))
	}
	return all
}

// withSpread formats the median of values, and their range as a share of it.
func withSpread(values []float64, decimals int) string {
	median := document.Median(values)
	return fmt.Sprintf("%.*f (%.1f %%)", decimals, median, 100*(slices.Max(values)-slices.Min(values))/median)
}

func (t trafficRuns) render(where document.Place) ([]byte, error) {
	layout, err := template.New("traffic").Parse(trafficLayout)
	if err != nil {
		return nil, err
	}
	s := trafficSection{
		Place: where, Kubernetes: kubernetes.Newest().Version, Services: peerServices, Runs: len(t[muster]), RunTime: trafficRunTime,
		MessageBytes: messageBytes, Batch: batchSize, TableBits: connTabBits,
	}
	for _, q := range quantities() {
		values := []string{q.title}
		ratios := []string{q.timeTitle}
		for _, who := range trafficContenders() {
			values = append(values, withSpread(t.values(q, who), 0))
			if who != muster {
				ratios = append(ratios, withSpread(t.ratios(q, who), 2))
			}
		}
		s.Values = append(s.Values, values)
		s.Ratios = append(s.Ratios, ratios)
	}
	var out bytes.Buffer
	err = layout.Execute(&out, s)
	return out.Bytes(), err
}

// headlines compares each time with that of kube-proxy's faster mode.
func (t trafficRuns) headlines() (rows []document.Headline) {
	for _, q := range quantities() {
		row := document.Headline{What: fmt.Sprintf("%d Services, %s", peerServices, q.timeTitle)}
		for _, peer := range []contender{kubeNFT, kubeIPVS} {
			if ratio := document.Median(t.ratios(q, peer)); ratio > row.Ratio {
				row.Peer = "kube-proxy, " + string(peer)
				row.Ratio = ratio
			}
		}
		rows = append(rows, row)
	}
	return rows
}
