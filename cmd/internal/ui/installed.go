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
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health/inspect"
	words "github.com/muster-project/muster/internal/text/prose"
)

// allHostsTime is how long a reading is current that connects to all hosts.
const allHostsTime = time.Minute

// partial is a list of which some hosts have not returned their part.
type partial[T any] struct {
	items   []T
	missing []string // why, one line each
}

// warn adds what is missing to a section, and returns what to show instead of an empty list.
func (p partial[T]) warn(s *section, empty string) string {
	if len(p.missing) == 0 {
		return empty
	}
	s.note(bad, "This is not complete: some of it could not be read", p.missing...)
	return "The part that could be read has none."
}

func etcdPage(r *request) {
	members := source[etcd.MemberList]{key: []string{"members"}, read: func(ctx context.Context, c Cluster) (etcd.MemberList, error) { return c.EtcdMembers(ctx) }}
	members.show(r, "Members", func(s *section, list etcd.MemberList) {
		var rows [][]cell
		healthy := 0
		for _, m := range list.Members {
			how, role := is(bad, "not healthy"), "follower"
			switch {
			case m.Learner:
				role = "learner"
			case m.Leader:
				role = "leader"
			case !m.Healthy:
				role = ""
			}
			if m.Healthy {
				how = is(good, "healthy")
				healthy++
			}
			rows = append(rows, []cell{r.hostLink(m.Label()), how, text(role), text(m.Version), size(m.DBSize), size(m.DBSizeInUse), text(m.ID), prose(m.Problem)})
		}
		s.tile("Healthy members", share(healthy, len(list.Members)), "")
		if list.Tolerates < 0 {
			s.tile("Quorum", is(bad, "lost"), "start the members that are down")
		} else {
			s.tile("Quorum", is(good, "yes"), fmt.Sprintf("%d more may be lost", list.Tolerates))
		}
		r.table(s, "Member, State, Role, Version, Database, In use, ID, Problem", rows, "etcd has listed no members.")
	})
}

func backupsPage(r *request) {
	r.ask(filter())
	backups := source[partial[cluster.Backup]]{key: []string{"backups"}, read: func(ctx context.Context, c Cluster) (partial[cluster.Backup], error) {
		all, unreadable, err := c.Backups(ctx)
		if err != nil {
			unreadable = append(errorLines(err), unreadable...)
		}
		return partial[cluster.Backup]{all, unreadable}, nil
	}}
	backups.show(r, "Snapshots on the control planes", func(s *section, found partial[cluster.Backup]) {
		var rows [][]cell
		for _, b := range found.items {
			tested := is(bad, "not restorable")
			if b.Restorable {
				tested = is(good, "restorable")
			}
			rows = append(rows, []cell{text(b.Backup.Name), tested, text(ago(b.Created, s.at)), r.hostLink(b.On), size(b.Backup.Size), text(b.Kubernetes), text(b.Revision), prose(b.Problem)})
		}
		r.table(s, "Backup, Test, Created, On, Size, Kubernetes, Revision, Problem", rows, found.warn(s, "There is no backup yet: `muster backup create` creates one."))
	})
	status().show(r, "Volumes", func(s *section, st cluster.Status) {
		var rows [][]cell
		for _, v := range st.Volumes {
			state, created := is(good, "protected"), ""
			if !v.Backup.IsZero() {
				created = ago(v.Backup, s.at)
			}
			switch {
			case v.OptedOut:
				state = text("needs no backups")
			case v.Unprotected != "" || v.Backup.IsZero():
				state = is(bad, "not protected")
			case len(v.Problems) > 0:
				state = is(bad, "failing")
			}
			problem := strings.Join(v.Problems, "; ")
			if !v.OptedOut {
				problem = cmp.Or(v.Unprotected, problem)
			}
			rows = append(rows, []cell{text(v.Claim), state, text(created), text(v.Node), text(v.Keeper), prose(problem)})
		}
		r.table(s, "Claim, State, Backup, Node, Kept on, Problem", rows, "There is no volume.")
	})
}

func certificatesPage(r *request) {
	r.ask(filter())
	var hosts []string
	for _, h := range r.cluster.Inventory.Hosts {
		hosts = append(hosts, h.Name)
	}
	certificates(r, "", hosts)
}

// certificate is one on a host.
type certificate struct {
	renewal.Certificate
	host string
}

// certificates adds those of some hosts, the first to expire at the top.
func certificates(r *request, key string, hosts []string) {
	all := source[partial[certificate]]{[]string{"certificates", key}, allHostsTime, func(ctx context.Context, c Cluster) (found partial[certificate], _ error) {
		for _, h := range c.Certificates(ctx, hosts) {
			if h.Problem != "" {
				found.missing = append(found.missing, h.Host+": "+h.Problem)
			}
			for _, one := range h.Certificates {
				found.items = append(found.items, certificate{one, h.Host})
			}
		}
		slices.SortStableFunc(found.items, func(a, b certificate) int { return a.Until.Compare(b.Until) })
		return found, nil
	}}
	all.show(r, "Certificates", func(s *section, found partial[certificate]) {
		var rows [][]cell
		for _, c := range found.items {
			how := is(good, "valid")
			switch {
			case c.Until.Before(s.at):
				how = is(bad, "expired")
			case c.Late(s.at):
				how = is(warn, "overdue")
			}
			rows = append(rows, []cell{
				linked(c.host, r.to("host", "host", c.host)), text(c.Path), how, text(c.Until.Local().Format(time.DateOnly)), text(c.CA), text(c.Keeper),
				{Text: strings.Join(c.Names, ", "), Wide: true},
			})
		}
		r.table(s, "Host, File, State, Expires, CA, Renewed by, Names", worstFirst(rows), found.warn(s, "There are no certificates."))
	})
}

func releasesPage(r *request) {
	r.ask(filter())
	releases := source[partial[inspect.Release]]{[]string{"releases"}, allHostsTime, func(ctx context.Context, c Cluster) (found partial[inspect.Release], _ error) {
		all, failed := c.Releases(ctx)
		for _, err := range failed {
			found.missing = append(found.missing, err.Error())
		}
		found.items = all
		return found, nil
	}}
	releases.show(r, "Binaries on the hosts", func(s *section, found partial[inspect.Release]) {
		used := map[string]int{} // versions, by artifact
		for _, one := range found.items {
			used[one.Artifact] += min(len(one.InUse), 1)
		}
		var rows [][]cell
		for _, one := range found.items {
			how := is(good, "in use")
			switch {
			case len(one.InUse) == 0:
				how = text("kept")
			case used[one.Artifact] > 1:
				how = is(warn, "in use, beside another")
			}
			rows = append(rows, []cell{text(one.Artifact), text(cmp.Or(one.Version, "unknown")), how, prose(words.ShortList(one.InUse)), prose(words.ShortList(one.Kept))})
		}
		r.table(s, "Binary, Version, State, In use on, Kept on", rows, found.warn(s, "No binaries are installed."))
	})
}
