// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
)

// verdict is whether the cluster is healthy, and whether it would survive the loss of a
// control plane now.
func verdict(st cluster.Status) string {
	ill, bare := 0, true
	for _, h := range st.Hosts {
		if !h.Well() {
			ill++
		}
		bare = bare && h.Bare()
	}
	text := fmt.Sprintf("cluster %s is NOT healthy: something is wrong with %d of %s.", st.Cluster, ill, prose.Plural(len(st.Hosts), "host"))
	switch {
	case ill > 0 && !slices.ContainsFunc(st.Hosts, func(h cluster.Host) bool { return h.Asked }) && st.Survival == nil:
		return fmt.Sprintf("the health of cluster %s is NOT known, because muster could not ask its hosts.", st.Cluster)
	case ill > 0 && st.Survival != nil:
		return text + " It " + st.Survival.String() + "."
	case ill > 0 && (bare || !slices.ContainsFunc(st.Hosts, func(h cluster.Host) bool { return h.Asked && slices.Contains(h.Roles, string(inventory.Etcd)) })):
		return text
	case ill > 0:
		return text + " No etcd member answers."
	case st.Survival == nil:
		text = fmt.Sprintf("cluster %s is healthy.", st.Cluster)
	case st.Survival != nil && (st.Survival.Survives || st.Survival.ControlPlanes == 1):
		return fmt.Sprintf("cluster %s is healthy and %s.", st.Cluster, st.Survival)
	case st.Survival != nil:
		return fmt.Sprintf("cluster %s is healthy, but %s.", st.Cluster, st.Survival)
	}
	return text + " No member of etcd answers, so it is not known whether it would survive the loss of a control plane."
}

// printControlPlane prints the members of etcd and the API servers, a row for each host,
// and the first certificate to expire.
func printControlPlane(out io.Writer, st cluster.Status) error {
	rows := controlPlaneRows(st)
	if len(rows) > 0 {
		t := console.NewTable(out)
		t.AppendHeader(table.Row{"CONTROL PLANE", "ETCD", "DATABASE", "API SERVER"})
		t.AppendRows(rows)
		t.Render()
		if _, err := fmt.Fprintln(out); err != nil {
			return err
		}
	}
	var lines []string
	if b := st.Backup; b != nil {
		lines = append(lines, fmt.Sprintf("The newest backup is %s old, on %s, and has passed a test restore.", prose.Ago(time.Since(b.Created)), b.On))
	} else if st.Etcd != nil {
		lines = append(lines, "There is no backup that can be restored: `muster backup create` creates one.")
	}
	if st.ReturnsTo != "" {
		lines = append(lines, fmt.Sprintf("The last upgrade can be undone: `muster rollback` returns to Kubernetes %s.\n`muster apply --accept-upgrade` accepts it, and is needed before the next one.", st.ReturnsTo))
	}
	if h, ok := st.FirstCertificate(); ok {
		lines = append(lines, fmt.Sprintf("The first certificate expires on %s, on %s.", h.CertificateEnds.UTC().Format(time.DateOnly), h.Name))
	}
	if len(lines) == 0 {
		return nil
	}
	_, err := fmt.Fprintln(out, strings.Join(lines, "\n")+"\n")
	return err
}

func controlPlaneRows(st cluster.Status) []table.Row {
	if st.Etcd == nil && !slices.ContainsFunc(st.APIServers, func(a cluster.APIServer) bool { return a.Nodes > 0 }) {
		return nil
	}
	var members []etcd.Member
	if st.Etcd != nil {
		members = st.Etcd.Members
	}
	var rows []table.Row
	for _, a := range st.APIServers {
		name := a.Host
		if name == "" {
			name = a.Address.String()
		}
		row := table.Row{name, "-", "-", serverState(a)}
		if i := slices.IndexFunc(members, func(m etcd.Member) bool { return m.Name == a.Host && a.Host != "" }); i >= 0 {
			row[1], row[2] = memberCells(members[i])
			members = slices.Delete(slices.Clone(members), i, i+1)
		}
		rows = append(rows, row)
	}
	for _, m := range members {
		role, size := memberCells(m)
		rows = append(rows, table.Row{m.Label(), role, size, "-"})
	}
	return rows
}

func memberCells(m etcd.Member) (role, size string) {
	if !m.Healthy {
		return m.Role() + ", DOWN", "-"
	}
	return m.Role(), prose.Bytes(m.DBSize)
}

// serverState is an API server's state on the nodes.
func serverState(a cluster.APIServer) string {
	switch {
	case a.State != balancer.Ready && a.State != balancer.Unknown:
		return strings.ToUpper(string(a.State))
	case a.ReadyOn < a.Nodes:
		return fmt.Sprintf("ready on %d of %s", a.ReadyOn, prose.Plural(a.Nodes, "node"))
	default:
		return string(a.State)
	}
}
