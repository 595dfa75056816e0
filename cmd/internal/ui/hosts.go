// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/text/mask"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
)

// hostsPage lists the hosts of the inventory, also while their state is not known.
func hostsPage(r *request) {
	r.ask(filter())
	known := map[string]cluster.Host{}
	status().show(r, "Hosts", func(_ *section, st cluster.Status) {
		for _, h := range st.Hosts {
			known[h.Name] = h
		}
	})
	var rows [][]cell
	for _, h := range r.cluster.Inventory.Hosts {
		how := []cell{is(unknown, "unknown"), {}, {}, {}}
		if st, ok := known[h.Name]; ok {
			how = []cell{hostState(st), node(st), podTest(st), text(st.Version)}
		}
		rows = append(rows, slices.Concat([]cell{linked(h.Name, r.to("host", "host", h.Name))}, how, []cell{text(h.Address), text(roles(h)), text(place(h))}))
	}
	r.table(r.Sections[0], "Host, State, Node, Test from a pod, Kubelet, Address, Roles, Place", worstFirst(rows), "")
}

func roles(h inventory.Host) string { return strings.Trim(fmt.Sprint(h.Roles), "[]") }

func place(h inventory.Host) string {
	return strings.Join(strings.Fields(h.Region+" "+h.Zone+" "+h.Rack), " / ")
}

func node(h cluster.Host) cell {
	switch h.Node {
	case "-":
		return text("no node")
	case "unknown":
		return is(unknown, h.Node)
	}
	return is(goodIf(h.Node == "Ready"), h.Node)
}

func podTest(h cluster.Host) cell {
	switch p := h.Pod; {
	case untested(h):
		return is(unknown, "not tested")
	case p == nil:
		return cell{}
	case !p.Starts:
		return is(bad, "no pod starts")
	case p.Nodes < p.Of:
		return is(bad, fmt.Sprintf("reaches %d of %d nodes", p.Nodes, p.Of))
	case !p.API:
		return is(bad, "no API")
	case !p.DNS:
		return is(bad, "no DNS")
	}
	return is(good, "passed")
}

func hostPage(r *request) {
	h := r.host
	r.Title = "Host " + h.Name
	units := source[[]inspect.Unit]{key: []string{"units", h.Name}, read: func(ctx context.Context, c Cluster) ([]inspect.Unit, error) { return c.Units(ctx, h.Name) }}
	status().show(r, "Health", func(s *section, st cluster.Status) {
		own := st.Only([]string{h.Name}).Hosts
		if len(own) == 0 {
			s.note(unknown, "The host was added to the inventory after this reading")
			return
		}
		if stopped := stoppedSince(units.start(r, r.cluster, false), s.at); len(stopped) > 0 && own[0].Well() {
			own[0].Units = stopped
			s.note(bad, "Services have stopped since the last test. Press Read again to repeat it.")
		}
		s.tile("State", hostState(own[0]), roles(h))
		s.tile("Node", node(own[0]), own[0].Version)
		s.tile("Address", text(h.Address), place(h))
		if h.IsNode() {
			s.tile("Test from a pod", podTest(own[0]), "other nodes, the API and DNS")
			s.Links = []link{{Text: "Pods of this host", URL: r.to("pods", "host", h.Name)}}
		}
		findings(s, own)
	})
	units.show(r, "Services", func(s *section, all []inspect.Unit) {
		var rows [][]cell
		for _, u := range all {
			rows = append(rows, []cell{
				linked(u.Name, r.to("journal", "host", h.Name, "unit", u.Name)), is(goodIf(u.State == "active"), u.State+" ("+u.Sub+")"),
				text(u.Since), text(u.Restarts), size(u.Memory),
			})
		}
		r.table(s, "Unit and its log, State, Since, Restarts, Memory", worstFirst(rows), "")
	})
	certificates(r, h.Name, []string{h.Name})
}

// stoppedSince returns the units of a reading that do not run, if that is newer than a time.
func stoppedSince(units result, since time.Time) []string {
	all, _ := units.value.([]inspect.Unit)
	var stopped []string
	for _, u := range all {
		if u.State != "active" && units.at.Sub(since) > time.Second {
			stopped = append(stopped, u.Name+" "+u.State)
		}
	}
	return stopped
}

func journalPage(r *request) {
	host, unit := r.host.Name, r.query.Get("unit")
	units := units.Units(units.On(r.cluster.Inventory, r.host))
	if !slices.Contains(units, unit) {
		r.refuse(fmt.Errorf("muster runs no unit %s on %s", unit, host))
		return
	}
	r.Title, r.Parent = unit+" on "+host, link{Text: host, URL: r.to("host", "host", host)}
	r.ask(field{Name: "unit", Label: "Unit", Choices: units}, filter())
	showLog(r, []string{"journal", host, unit}, func(ctx context.Context, c Cluster) (string, error) { return c.Journal(ctx, host, unit, logLines) })
}

const (
	// logLines is how many lines of a log are read.
	logLines = 1000
	// longestLog is how many bytes of their end are shown.
	longestLog = 1 << 20
)

// showLog adds the lines of a log that match the request's filter, without secrets.
func showLog(r *request, key []string, read func(context.Context, Cluster) (string, error)) {
	masked := source[[]string]{key: key, read: func(ctx context.Context, c Cluster) ([]string, error) {
		log, err := read(ctx, c)
		if len(log) > longestLog {
			_, log, _ = strings.Cut(log[len(log)-longestLog:], "\n") // the rest of a line may be a secret without its name
			log = "[earlier lines are left out]\n" + log
		}
		var lines []string
		for line := range strings.Lines(log) {
			lines = append(lines, ansi.Strip(strings.TrimRight(line, "\r\n"))) // a sequence without an end must not hide other lines
		}
		return mask.Log(lines), err
	}}
	masked.show(r, "Last lines", func(s *section, lines []string) {
		words := strings.Fields(strings.ToLower(r.query.Get("q")))
		s.Text = strings.Join(slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
			return slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(strings.ToLower(line), word) })
		}), "\n")
		switch {
		case len(lines) == 0:
			s.note(plain, "The log is empty.")
		case s.Text == "":
			s.note(plain, fmt.Sprintf("None of the last %d lines matches the filter.", len(lines)))
		}
	})
}
