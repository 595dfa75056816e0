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
	Sent     string // MB, by init
	JoinSent string
	Ignored  string
}

// row is one comparison.
type row struct {
	document.Headline
	Ours, Theirs string
	atTop        bool
}

func render(where document.Place, r results) ([]byte, error) {
	text, err := files.ReadFile("files/section.md.tmpl")
	if err != nil {
		return nil, err
	}
	t, err := template.New("section").Parse(string(text))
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
	peerBareJoin := times(r.peer, func(p peerRun) time.Duration { return p.preparedWorker.all() + p.join.wall })
	ready := values(r.muster, func(m musterRun) float64 { return m.joinReport.taskEnd(worker + "/cni/ready") })
	const initAlone, joinAlone = "`kubeadm init` alone", "`kubeadm join`, prepared"
	return slices.Concat([]row{
		compare("bare control plane until DNS answers, s", "kubeadm, the same", dns, peerBare).top(),
		compare("the same, s", initAlone, dns, peerInit).top(),
		compare("all of `muster init`, s", initAlone, times(r.muster, func(m musterRun) time.Duration { return m.init.wall }), peerInit),
		compare("bare worker until Ready, s", "kubeadm, the same", ready, peerBareJoin).top(),
		compare("the same worker, s", joinAlone, ready, peerJoin),
		compare("all of `muster join`, s", joinAlone, times(r.muster, func(m musterRun) time.Duration { return m.join.wall }), peerJoin),
	},
		r.idleRows("idle worker", true, func(a atRest) usage { return a.empty[worker] }),
		r.idleRows(fmt.Sprintf("worker with %d pods", idlePods), true, func(a atRest) usage { return a.withPods[worker] }),
		r.idleRows("idle control plane", true, func(a atRest) usage { return a.empty[controlPlane] }),
		r.idleRows("with these pods on the worker", false, func(a atRest) usage { return a.withPods[controlPlane] }),
	)
}

func (r results) idleRows(what string, atTop bool, of func(atRest) usage) []row {
	one := func(unit string, part func(usage) float64) row {
		ours := values(r.muster, func(m musterRun) float64 { return part(of(m.idle)) })
		row := compare(what+", "+unit, "kubeadm", ours, values(r.peer, func(p peerRun) float64 { return part(of(p.idle)) }))
		row.atTop = atTop
		return row
	}
	return []row{one("memory, MB", func(u usage) float64 { return u.megabytes }), one("CPU, %", func(u usage) float64 { return u.percent })}
}

// top makes the row a headline.
func (r row) top() row {
	r.atTop = true
	return r
}

func headlines(rows []row) (all []document.Headline) {
	for _, r := range rows {
		if r.atTop {
			r.What = r.What[:strings.LastIndex(r.What, ",")] // a ratio has no unit
			all = append(all, r.Headline)
		}
	}
	return all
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

func compare(what, peer string, ours, theirs []float64) row {
	return row{Headline: document.Headline{What: what, Peer: peer, Ratio: document.Median(ours) / document.Median(theirs)}, Ours: list(ours), Theirs: list(theirs)}
}

// list is the median, and all values in the order they were measured.
func list(values []float64) string {
	var all []string
	for _, v := range values {
		all = append(all, fmt.Sprintf("%.1f", v))
	}
	return fmt.Sprintf("**%.1f** (%s)", document.Median(values), strings.Join(all, ", "))
}

func megabytes(n int64) string { return fmt.Sprintf("%.1f", float64(n)/1e6) }
