// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
)

type results struct {
	runs    int
	rows    []row
	bundles float64 // sent for sharingHosts
}

const conditions = `The hosts are [fake](fake-fleet.md): three control planes and workers in one process, with real SSH on the loopback address, the real agent, and programs of
a few bytes whose services start at once. They share the cores with the program that is measured, so its times include their work, and its CPU time does not.
Memory is the peak of the program's first process; ansible's forks and ssh clients are not in it. Writes are changed files outside of /run, starts of services and writes to the API.

ansible-core has pipelining, ControlPersist, 50 forks and the strategy free, and its modules run in this computer's Python. Beside check it gathers facts. Beside plan and apply
it also compares the checksums of all installed files in a single task, over connections that are open already. It checks no port, unit, certificate or object of the API, and
could repair nothing.
`

func (r results) render(where document.Place) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "## Many hosts\n\n`go run ./e2e/bench/fleet --out docs/benchmarks.md` on commit %s; %d cores (%s),\nLinux %s, load %s before it began. Of muster the median of %d runs, of ansible one run between them.\n\n%s\n",
		where.Commit, where.Cores, where.Model, where.Kernel, where.Load, r.runs, conditions)
	b.WriteString("| goal | measured | reached |\n|---|---|---|\n")
	for _, g := range r.goals() {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", g.text, g.measured, map[bool]string{true: "yes", false: "**no**"}[g.reached])
	}
	b.WriteString("\n| hosts | latency, ms | command | muster, s | CPU, s | MB | kB per host | writes | fastest and slowest, s | ansible, s | CPU, s | MB | kB per host | ansible / muster |\n")
	b.WriteString("|---|---|---|---|---|---|---|---|---|---|---|---|---|---|\n")
	for _, row := range r.rows {
		peer := "not run | | | |"
		if row.ansible.wall > 0 {
			peer = fmt.Sprintf("%s | %.1f", row.ansible.cells(row.hosts), row.lead())
		}
		fmt.Fprintf(&b, "| %d | %d | %s | %s | %d | %.1f, %.1f | %s |\n",
			row.hosts, row.latency.Milliseconds(), row.command, row.muster.cells(row.hosts), row.muster.writes, row.fastest.Seconds(), row.slowest.Seconds(), peer)
	}
	return b.Bytes()
}

func (c cost) cells(hosts int) string {
	return fmt.Sprintf("**%.1f** | %.1f | %d | %d", c.wall.Seconds(), c.cpu.Seconds(), c.memory/1e6, c.traffic/int64(hosts)/1e3)
}

// lead returns how many times as fast as ansible muster is.
func (r row) lead() float64 { return r.ansible.wall.Seconds() / r.muster.wall.Seconds() }

type goal struct {
	text, measured string
	reached        bool
}

// goals returns those for which there are measurements.
func (r results) goals() []goal {
	var checks, repeats, leads, growth []goal
	for _, x := range r.rows {
		at, c := fmt.Sprintf(", %d ms", x.latency.Milliseconds()), x.muster
		if x.hosts == 1000 && x.command == check {
			checks = append(checks, goal{
				"1,000 hosts checked in 30 s and 300 MB" + at, fmt.Sprintf("%.1f s, %d MB", c.wall.Seconds(), c.memory/1e6), c.wall <= 30*time.Second && c.memory <= 300e6,
			})
		}
		if x.hosts == 100 && x.command == repeat {
			repeats = append(repeats, goal{
				"second apply of 100 hosts in 3 s without a write" + at, fmt.Sprintf("%.1f s, %d writes", c.wall.Seconds(), c.writes), c.wall <= 3*time.Second && c.writes == 0,
			})
		}
		if x.latency == 100*time.Millisecond && x.ansible.wall > 0 {
			leads = append(leads, goal{fmt.Sprintf("10 times as fast as ansible: %s of %d hosts%s", x.command, x.hosts, at), fmt.Sprintf("%.1f times", x.lead()), x.lead() >= 10})
		}
		smaller := slices.IndexFunc(r.rows, func(y row) bool { return y.hosts == 100 && y.latency == x.latency && y.command == x.command })
		if x.hosts == 1000 && x.latency == 0 && smaller >= 0 {
			few := r.rows[smaller].muster
			wall := c.wall.Seconds() / few.wall.Seconds()
			growth = append(growth, goal{
				fmt.Sprintf("time grows no faster than the hosts (10 times, and a fifth for noise): %s of 1,000 and of 100%s", x.command, at),
				fmt.Sprintf("%.1f times, CPU %.1f times", wall, c.cpu.Seconds()/few.cpu.Seconds()), wall <= 12,
			})
		}
	}
	sent := goal{fmt.Sprintf("%d hosts served with at most 3 bundles sent", sharingHosts), fmt.Sprintf("%.1f", r.bundles), r.bundles <= 3}
	return append(slices.Concat(checks, repeats, leads, growth), sent)
}
