// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
)

// render writes the section of docs/development/benchmarks.md.
func render(where document.Place, o options, results []result) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "## Shim\n\n%s\nAll use the same %s; "+
		"the program takes\ncontainerd's part, so the times are those of the shim and of the runtime. Medians of %d, and of 3 for many pods at once.\nThe mount option favordynmods of cgroups is off but where it is named; muster's service sets it.\n\n",
		where.Measured("go run ./e2e/bench/shim"), o.runtime, o.rounds)
	head := []string{"milliseconds"}
	for _, r := range results {
		head = append(head, r.name)
	}
	table(&b, head, func(row func(...string)) {
		for _, p := range phases {
			row(cells(p, results, func(r result) string { return ms(document.Median(r.phases[p])) })...)
		}
		row(cells("create and start", results, func(r result) string {
			return ms(document.Median(r.phases[phaseCreate]) + document.Median(r.phases[phaseStart]))
		})...)
		row(cells("create and start, favordynmods", results, func(r result) string {
			return ms(document.Median(r.favored[phaseCreate]) + document.Median(r.favored[phaseStart]))
		})...)
		row(cells("exec of `true`, favordynmods", results, func(r result) string { return ms(document.Median(r.favored[phaseExec])) })...)
		for _, pods := range []int{1, burst} {
			row(cells(startTitle(pods), results, func(r result) string { return ms(document.Median(r.starts[pods])) })...)
		}
	})
	outputTable(&b, results)
	if len(results[0].memory) == 0 {
		return b.Bytes()
	}
	head[0] = "pods of two containers"
	table(&b, head, func(row func(...string)) {
		for i, u := range results[0].memory {
			row(cells(fmt.Sprintf("MB for each of %d", u.pods), results, func(r result) string { return fmt.Sprintf("%.2f", r.memory[i].perPod()) })...)
		}
		last := len(results[0].memory) - 1
		row(cells("processes", results, func(r result) string { return fmt.Sprint(r.memory[last].processes) })...)
		row(cells("threads", results, func(r result) string { return fmt.Sprint(r.memory[last].threads) })...)
		row(cells(fmt.Sprintf("stats of all %d containers, ms", 2*results[0].memory[last].pods), results, func(r result) string { return ms(r.memory[last].stats) })...)
		row(cells("CPU time of the shims for the stats of a pod, ms", results, func(r result) string { return ms(r.memory[last].asked) })...)
		row(cells("open files", results, func(r result) string { return fmt.Sprint(r.memory[last].files) })...)
	})
	b.WriteString("Memory is the proportional set size and what the kernel has for the processes (stacks, page tables).\n")
	return b.Bytes()
}

func outputTable(b *bytes.Buffer, results []result) {
	head := cells("output", results, func(r result) string { return r.name })
	table(b, head, func(row func(...string)) {
		row(cells(fmt.Sprintf("MB/s through a fifo, with the range of %d runs", outputRounds), results, func(r result) string {
			return fmt.Sprintf("%.0f (%.0f to %.0f)", document.Median(r.rates), slices.Min(r.rates), slices.Max(r.rates))
		})...)
		row(cells("the shim's CPU time for a gigabyte, s", results, func(r result) string { return fmt.Sprintf("%.2f", document.Median(r.outputCPU).Seconds()) })...)
	})
}

func startTitle(pods int) string { return fmt.Sprintf("pods until they run, %d at once", pods) }

func headlines(ours, theirs result) (all []document.Headline) {
	add := func(what string, of func(result) float64) {
		all = append(all, document.Headline{What: what, Peer: "runc's shim", Ratio: of(ours) / of(theirs)})
	}
	for _, pods := range []int{1, burst} {
		add(startTitle(pods), func(r result) float64 { return document.Median(r.starts[pods]).Seconds() })
	}
	add("exec", func(r result) float64 { return document.Median(r.phases[phaseExec]).Seconds() })
	add("time for a container's output", func(r result) float64 { return 1 / document.Median(r.rates) })
	if last := len(ours.memory) - 1; last >= 0 {
		add(fmt.Sprintf("shim's memory for %d pods", ours.memory[last].pods), func(r result) float64 { return r.memory[last].perPod() })
	}
	return all
}

func cells(name string, results []result, value func(result) string) []string {
	all := []string{name}
	for _, r := range results {
		all = append(all, value(r))
	}
	return all
}

func table(b *bytes.Buffer, head []string, fill func(row func(...string))) {
	row := func(cells ...string) { fmt.Fprintf(b, "| %s |\n", strings.Join(cells, " | ")) }
	row(head...)
	fmt.Fprintf(b, "|%s\n", strings.Repeat("---|", len(head)))
	fill(row)
	b.WriteString("\n")
}

func ms(d time.Duration) string { return fmt.Sprintf("%.2f", float64(d.Microseconds())/1000) }
