// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
)

// maxPairs is how many hosts are shown with all their ways; of more, only the
// pairs with a blocked one are.
const maxPairs = 6

// printWays shows which ports are open from host to host, if any is blocked.
func printWays(out io.Writer, hosts []string, tried, blocked []facts.Way) error {
	if len(blocked) == 0 {
		return nil
	}
	type pair struct{ from, to string }
	open, closed, isClosed := map[pair][]string{}, map[pair][]string{}, map[facts.Way]bool{}
	for _, w := range blocked {
		isClosed[facts.Way{From: w.From, To: w.To, Port: w.Port, Network: w.Network, For: w.For}] = true
		what := fmt.Sprintf("%d/%s: %s", w.Port, w.Network, w.Cause)
		if w.Network == facts.Large {
			what = w.Cause
		}
		closed[pair{w.From, w.To}] = append(closed[pair{w.From, w.To}], what)
	}
	var pairs []pair
	seen := map[pair]bool{}
	for _, w := range tried {
		p := pair{w.From, w.To}
		if !seen[p] && (len(closed[p]) > 0 || len(hosts) <= maxPairs) {
			pairs = append(pairs, p)
		}
		seen[p] = true
		if !isClosed[w] {
			open[p] = append(open[p], fmt.Sprintf("%d/%s", w.Port, w.Network))
		}
	}
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"FROM", "TO", "OPEN", "BLOCKED"})
	for _, p := range pairs {
		t.AppendRow(table.Row{p.from, p.to, strings.Join(open[p], ", "), strings.Join(closed[p], ", ")})
	}
	t.SetColumnConfigs([]table.ColumnConfig{
		{Number: 3, WidthMax: 20, WidthMaxEnforcer: prose.Fill},
		{Number: 4, WidthMax: 30, WidthMaxEnforcer: prose.Fill},
	})
	t.Render()
	_, err := fmt.Fprintln(out)
	return err
}

// firewallNote explains blocked ports that are no error, or returns "".
func firewallNote(inv inventory.Inventory, have cluster.State) string {
	hosts := slices.DeleteFunc(preflight.Opening(inv, have.Facts), func(host string) bool {
		return !slices.ContainsFunc(have.Blocked, func(w facts.Way) bool { return w.To == host })
	})
	if len(hosts) == 0 {
		return ""
	}
	return prose.Paragraph("ufw or firewalld is active on "+prose.ShortList(hosts)+": ports that are blocked there need no action, because muster opens them at the next init, join or apply.") + "\n\n"
}
