// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"fmt"

	"github.com/muster-project/muster/e2e/bench/document"
)

type results struct {
	runs    int
	rows    []row
	bundles float64 // sent for sharingHosts
}

const conditions = `The hosts are fake: three control planes and workers in one process, with real SSH on the loopback address, the real agent, and programs of
a few bytes whose services start at once. They share the cores with the program that is measured, so its times include their work, and its CPU time does not.
Memory is the peak of the program's first process; ansible's forks and ssh clients are not in it. Writes are changed files outside of /run, starts of services and writes to the API.

ansible-core has pipelining, ControlPersist, 50 forks and the strategy free, and its modules run in this computer's Python. Beside check it gathers facts. Beside plan and apply
it also compares the checksums of all installed files in a single task, over connections that are open already. It checks no port, unit, certificate or object of the API, and
could repair nothing.
`

func (r results) render(where document.Place) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "## Many hosts\n\n%s\nMedians of %d runs, with the fastest and the slowest.\n\n", where.Measured("go run ./e2e/bench/fleet"), r.runs)
	b.WriteString("| hosts | command | s | CPU, s | MB | kB per host | writes | ansible |\n|---|---|---|---|---|---|---|---|\n")
	for _, row := range r.rows {
		c, peer := row.muster, ""
		if row.ansible.wall > 0 {
			peer = fmt.Sprintf("%.1f s, %d MB", row.ansible.wall.Seconds(), row.ansible.memory/1e6)
		}
		fmt.Fprintf(&b, "| %d | %s | **%.1f** (%.1f, %.1f) | %.1f | %d | %d | %d | %s |\n", row.hosts, row.title(),
			c.wall.Seconds(), row.fastest.Seconds(), row.slowest.Seconds(), c.cpu.Seconds(), c.memory/1e6, c.traffic/int64(row.hosts)/1e3, c.writes, peer)
	}
	fmt.Fprintf(&b, "\nTo install %d hosts, the operator sends %.1f times what a control plane needs; the hosts serve each other the rest.\n\n%s", sharingHosts, r.bundles, conditions)
	return b.Bytes()
}

func (r row) title() string {
	if r.latency == 0 {
		return r.command
	}
	return fmt.Sprintf("%s at %s", r.command, r.latency)
}

func (r results) headlines() (all []document.Headline) {
	for _, row := range r.rows {
		if row.command == preview && row.ansible.wall > 0 {
			what := fmt.Sprintf("%d hosts, %s", row.hosts, row.title())
			all = append(all, document.Headline{What: what, Peer: "ansible", Ratio: row.muster.wall.Seconds() / row.ansible.wall.Seconds()})
		}
	}
	return all
}
