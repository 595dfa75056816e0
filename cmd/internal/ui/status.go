// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/health/fault"
	words "github.com/muster-project/muster/internal/text/prose"
)

// status is current for longer than other sources, as it starts a pod on each node.
func status() source[cluster.Status] {
	return source[cluster.Status]{[]string{"status"}, 2 * time.Minute, func(ctx context.Context, c Cluster) (cluster.Status, error) { return c.Status(ctx) }}
}

func fleetPage(r *request) {
	r.Title = "Fleet"
	r.ask(filter())
	summary, list := r.section("Summary"), r.section("Clusters")
	var rows [][]cell
	var oldest result
	count, hosts := map[state]int{}, 0
	for _, c := range r.fleet {
		got := result{err: c.Err}
		if c.Err == nil {
			got = status().start(r, c, true)
		}
		if !got.at.IsZero() && (oldest.at.IsZero() || got.at.Before(oldest.at)) {
			oldest.at = got.at
		}
		row := fleetRow(c, got)
		count[row[1].State]++
		hosts += len(c.Inventory.Hosts)
		rows = append(rows, row)
	}
	summary.stamp(oldest, r.now)
	list.Old = summary.Old
	if n := len(r.pending); n > 0 {
		list.Stamp, list.Reading, list.at = fmt.Sprintf("reading %d of %d", n, len(r.fleet)), true, r.now
	}
	summary.tile("Clusters", text(len(r.fleet)), fmt.Sprintf("hosts: %d", hosts))
	counted := func(st state, n int) cell {
		if n == 0 {
			st = plain
		}
		return is(st, fmt.Sprint(n))
	}
	summary.tile("Healthy", counted(good, count[good]), "")
	summary.tile("Partly tested", counted(warn, count[warn]), "")
	summary.tile("Not healthy", counted(bad, count[bad]), "")
	summary.tile("Unknown", counted(unknown, count[unknown]), "not read yet, or not readable")
	slices.SortStableFunc(rows, func(a, b []cell) int { return cmp.Compare(a[1].State, b[1].State) })
	r.table(list, "Cluster, State, Hosts well, Kubernetes, Survives a loss, Backup, Labels, First problem", rows, "")
}

func fleetRow(c fleet.Cluster, got result) []cell {
	name, labels := linked(c.Name, pageURL(c, "overview")), text(strings.Join(pairs(c.Labels), " "))
	st, ok := got.value.(cluster.Status)
	switch {
	case got.err != nil:
		return []cell{name, is(unknown, "unknown"), {}, {}, {}, {}, labels, prose(errorLines(got.err)[0])}
	case !ok:
		return []cell{name, is(unknown, "reading"), {}, {}, {}, {}, labels, {}}
	}
	problem := ""
	if all := st.Problems(); len(all) > 0 {
		problem = all[0]
	}
	return []cell{name, health(st), wellHosts(st), versions(st), survives(st), lastBackup(st, got.at), labels, prose(problem)}
}

// health is good only if all of a cluster was tested.
func health(st cluster.Status) cell {
	switch {
	case !slices.ContainsFunc(st.Hosts, func(h cluster.Host) bool { return h.Asked }):
		return is(bad, "no answer")
	case !st.Healthy:
		return is(bad, "not healthy")
	case st.Etcd == nil || slices.ContainsFunc(st.Hosts, untested):
		return is(warn, "partly tested")
	}
	return is(good, "healthy")
}

// untested reports whether a host is a node on which no pod was tried.
func untested(h cluster.Host) bool { return h.Node != "-" && h.Pod == nil }

func wellHosts(st cluster.Status) cell {
	well := 0
	for _, h := range st.Hosts {
		if h.Well() {
			well++
		}
	}
	return share(well, len(st.Hosts))
}

func versions(st cluster.Status) cell {
	var all []string
	for _, h := range st.Hosts {
		if h.Version != "" {
			all = append(all, strings.TrimPrefix(h.Version, "v"))
		}
	}
	if len(all) == 0 {
		return is(unknown, "unknown")
	}
	slices.Sort(all)
	return text(words.ShortList(slices.Compact(all)))
}

func survives(st cluster.Status) cell {
	switch {
	case st.Survival == nil:
		return is(unknown, "unknown")
	case st.Survival.Survives:
		return is(good, "yes")
	case st.Survival.ControlPlanes == 1:
		return text("no")
	}
	return is(bad, "no")
}

func lastBackup(st cluster.Status, now time.Time) cell {
	if st.Backup == nil {
		return is(unknown, "none known")
	}
	return text(ago(st.Backup.Created, now))
}

func hostState(h cluster.Host) cell {
	switch {
	case !h.Asked:
		return is(bad, "no answer")
	case h.Bare():
		return is(bad, "not installed")
	case !h.Well():
		return is(bad, "not well")
	case untested(h):
		return is(warn, "partly tested")
	case len(h.Findings) > 0:
		return is(warn, "well, with remarks")
	}
	return is(good, "well")
}

func overviewPage(r *request) {
	r.Title = r.cluster.Name
	status().show(r, "Health", func(s *section, st cluster.Status) {
		survival, certificate := "no member of etcd answers", is(unknown, "unknown")
		if st.Survival != nil {
			survival = clean(st.Survival.String())
		}
		first, ok := st.FirstCertificate()
		if ok {
			certificate = text(ago(*first.CertificateEnds, s.at))
		}
		s.tile("State", health(st), r.cluster.File)
		s.tile("Hosts well", wellHosts(st), "")
		s.tile("Survives a loss", survives(st), survival)
		s.tile("Kubernetes", versions(st), "the inventory has "+r.cluster.Inventory.Kubernetes)
		s.tile("Last backup", lastBackup(st, s.at), "")
		s.tile("First certificate expires", certificate, first.Name)
		for _, p := range st.Pools {
			s.tile("Pool "+p.Name, text(fmt.Sprintf("%d of %d ready", p.Ready, p.Size)), fmt.Sprintf("%d to %d nodes", p.Min, p.Max))
		}
		for _, h := range st.Hosts {
			how := hostState(h)
			s.Map = append(s.Map, cell{Text: h.Name + ": " + how.Text, URL: r.to("host", "host", h.Name), State: how.State})
		}
		if len(st.Unlisted) > 0 {
			s.note(warn, "The cluster has hosts that the inventory does not have: "+words.ShortList(st.Unlisted))
		}
		findings(s, st.Hosts)
		if st.Workloads != nil {
			unavailable(s, *st.Workloads)
		}
		var rows [][]cell
		for _, a := range st.APIServers {
			rows = append(rows, []cell{r.hostLink(a.Host), text(a.Address), apiState(a), readyOn(a), prose(a.Reason)})
		}
		r.table(s, "API server, Address, State, Ready for nodes, Reason", rows, "No API server is known.")
	})
}

func apiState(a cluster.APIServer) cell {
	if a.Nodes == 0 {
		return is(unknown, "unknown")
	}
	return is(goodIf(a.ReadyOn > 0), string(a.State))
}

func readyOn(a cluster.APIServer) cell {
	if a.Nodes == 0 {
		return cell{}
	}
	return share(a.ReadyOn, a.Nodes)
}

// mostFindings is how many different findings a section shows.
const mostFindings = 20

// findings adds what is wrong with hosts: each cause once, with its symptoms.
func findings(s *section, hosts []cluster.Host) {
	all := cluster.Status{Hosts: hosts}.Issues()
	stateOf := func(issue cluster.Issue) state {
		if issue.Severity == fault.Error {
			return bad
		}
		return warn
	}
	for _, issue := range all[:min(len(all), mostFindings)] {
		if len(issue.Symptoms) > 0 {
			issue.Evidence = slices.Concat(issue.Evidence, []string{"symptoms:"}, issue.SymptomLines())
		}
		s.finding(stateOf(issue), issue.Hosts, issue.Finding)
	}
	if more := len(all) - mostFindings; more > 0 {
		s.note(stateOf(all[mostFindings]), fmt.Sprintf("%d more findings are on the pages of their hosts", more))
	}
}

// hostLink returns the name of a host, with a link if the inventory has it.
func (r *request) hostLink(name string) cell {
	if _, ok := r.cluster.Inventory.Host(name); !ok {
		return text(name)
	}
	return linked(name, r.to("host", "host", name))
}
