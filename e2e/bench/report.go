// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"embed"
	"fmt"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/kubeadm"
)

//go:embed files
var files embed.FS

// section is what files/section.md.tmpl is rendered from.
type section struct {
	document.Place
	Runs     int
	Rows     []row
	Phases   []span // of muster's median init
	Reach    string // seconds before the first phase: connect, upload muster-node, ask
	Sent     string // MB, by init
	JoinSent string
	Ignored  string
}

// row is one comparison.
type row struct{ What, Muster, Peer, Ratio string }

func render(where document.Place, r results) ([]byte, error) {
	text, err := files.ReadFile("files/section.md.tmpl")
	if err != nil {
		return nil, err
	}
	t, err := template.New("section").Funcs(template.FuncMap{"s": func(v float64) string { return fmt.Sprintf("%.1f", v) }}).Parse(string(text))
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = t.Execute(&out, summary(where, r))
	return out.Bytes(), err
}

func summary(where document.Place, r results) section {
	init := func(m musterRun) time.Duration { return m.init.wall }
	typical := medianRun(r.muster, init)
	join := medianRun(r.muster, func(m musterRun) time.Duration { return m.join.wall })
	return section{
		Place: where, Runs: len(r.muster),
		Rows:     rows(r),
		Phases:   typical.initReport.Phases,
		Reach:    text(reach(typical.initReport)),
		Sent:     megabytes(typical.initReport.BytesSent),
		JoinSent: megabytes(join.joinReport.BytesSent),
		Ignored:  strings.Join(kubeadm.Ignored(), ", "),
	}
}

func rows(r results) []row {
	dns := values(r.muster, func(m musterRun) float64 { return m.initReport.end("coredns") })
	peerInit := times(r.peer, func(p peerRun) time.Duration { return p.init.wall })
	peerBare := times(r.peer, func(p peerRun) time.Duration { return p.prepared.all() + p.init.wall + p.network.wall })
	peerJoin := times(r.peer, func(p peerRun) time.Duration { return p.join.wall })
	ssh := times(r.muster, func(m musterRun) time.Duration { return m.daily.ssh })
	return slices.Concat([]row{
		compare("control plane, from a bare machine until DNS answers, s", dns, peerBare),
		compare("the same, beside `kubeadm init` alone", dns, peerInit),
		compare("all of `muster init`, with its test pod and first backup", times(r.muster, func(m musterRun) time.Duration { return m.init.wall }), peerInit),
		compare("join until Ready, s", values(r.muster, func(m musterRun) float64 { return m.joinReport.end("cni") }), peerJoin),
		compare("all of `muster join`, with its test pods", times(r.muster, func(m musterRun) time.Duration { return m.join.wall }), peerJoin),
		compare("`apply` with nothing to do, beside `ssh HOST true` to 3 hosts, s", times(r.muster, func(m musterRun) time.Duration { return m.daily.apply }), ssh),
		compare("`status`, beside the same", times(r.muster, func(m musterRun) time.Duration { return m.daily.status }), ssh),
	},
		r.idleRows("idle worker", func(a atRest) usage { return a.empty[worker] }),
		r.idleRows(fmt.Sprintf("with %d pods", idlePods), func(a atRest) usage { return a.withPods[worker] }),
		r.idleRows("idle control plane", func(a atRest) usage { return a.empty[controlPlane] }),
		r.idleRows("with these pods on the worker", func(a atRest) usage { return a.withPods[controlPlane] }),
	)
}

func (r results) idleRows(what string, of func(atRest) usage) []row {
	one := func(unit string, part func(usage) float64) row {
		return compare(what+", "+unit, values(r.muster, func(m musterRun) float64 { return part(of(m.idle)) }), values(r.peer, func(p peerRun) float64 { return part(of(p.idle)) }))
	}
	return []row{one("MB", func(u usage) float64 { return u.megabytes }), one("% of a core", func(u usage) float64 { return u.percent })}
}

func values[T musterRun | peerRun](runs []T, of func(T) float64) []float64 {
	all := make([]float64, len(runs))
	for i, r := range runs {
		all[i] = of(r)
	}
	return all
}

// times returns seconds.
func times[T musterRun | peerRun](runs []T, of func(T) time.Duration) []float64 {
	return values(runs, func(r T) float64 { return of(r).Seconds() })
}

func compare(what string, muster, peer []float64) row {
	return row{what, list(muster), list(peer), fmt.Sprintf("%.2f", document.Median(muster)/document.Median(peer))}
}

// list is the median, and all values in the order they were measured.
func list(values []float64) string {
	var all []string
	for _, v := range values {
		all = append(all, fmt.Sprintf("%.1f", v))
	}
	return fmt.Sprintf("**%.1f** (%s)", document.Median(values), strings.Join(all, ", "))
}

func text(d time.Duration) string { return fmt.Sprintf("%.1f", d.Seconds()) }

func megabytes(n int64) string { return fmt.Sprintf("%.1f", float64(n)/1e6) }

// reach is how long hosts were being reached: until the first phase began.
func reach(r runReport) time.Duration {
	if len(r.Phases) == 0 {
		return 0
	}
	return time.Duration(r.Phases[0].From * float64(time.Second))
}
