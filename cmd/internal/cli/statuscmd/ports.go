// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
)

type portsOptions struct{ session.Flags }

// NewPortsCommand returns the command ports.
func NewPortsCommand() *cobra.Command {
	var o portsOptions
	cmd := &cobra.Command{
		Use:     "ports [HOST]",
		Short:   "List the ports that firewalls have to leave open",
		Example: "muster ports\nmuster ports w-1 -o ufw",
		Long: "List the ports that firewalls must leave open, with their source and destination hosts. The list is derived from the " +
			"inventory, and no host is contacted. `muster check` tests whether the ports are open.\n\n" +
			"The output formats nftables, firewalld and ufw print firewall rules for one HOST. For nftables these are lines to add to your chains, " +
			"and for firewalld and ufw they are scripts. `muster init` adds the rules to ufw and firewalld automatically.",
		Args: cobra.MaximumNArgs(1),
		RunE: console.RunE(o.run),
	}
	o.AddFile(cmd)
	console.AddOutput(cmd, &o.Output, slices.Sorted(maps.Keys(hostFirewalls))...)
	return cmd
}

func (o *portsOptions) run(_ context.Context, s console.Streams, hosts []string) error {
	rules := hostFirewalls[string(o.Output)]
	switch {
	case rules != nil && len(hosts) == 0:
		return fmt.Errorf("the rules for %s depend on the host: write `muster ports HOST -o %[1]s`", o.Output)
	case rules == nil && len(hosts) > 0:
		return fmt.Errorf("the list of ports is for the whole cluster: omit %s, or add -o nftables, -o firewalld or -o ufw", hosts[0])
	}
	inv, _, err := inventoryfile.ReadText(o.File)
	if err != nil {
		return err
	}
	if rules == nil {
		return console.PrintAs(s.Out, o.Output, cluster.PortsOf(inv), printPorts)
	}
	h, ok := inv.Host(hosts[0])
	if !ok {
		return &cluster.NoHostError{Host: hosts[0], Has: inv.Names()}
	}
	_, err = io.WriteString(s.Out, rules(inv, h))
	return err
}

// hostFirewalls are the formats of rules for the firewall of one host.
var hostFirewalls = map[string]func(inventory.Inventory, inventory.Host) string{"firewalld": cluster.Firewalld, "nftables": cluster.Nftables, "ufw": cluster.UFW}

// printPorts prints the rules, and the hosts of each group.
func printPorts(out io.Writer, p cluster.Ports) error {
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"FROM", "TO", "PORT", "FOR"})
	for _, r := range p.Rules {
		t.AppendRow(table.Row{r.From, r.To, cmp.Or(r.Ports, "all") + "/" + r.Network, r.For})
	}
	var columns []table.ColumnConfig
	for i, most := range []int{20, 18, 15, 18} { // and three spaces after each of the first three
		columns = append(columns, table.ColumnConfig{Number: i + 1, WidthMax: most, WidthMaxEnforcer: prose.Fill})
	}
	t.SetColumnConfigs(columns)
	t.Render()
	groups := new(strings.Builder)
	groups.WriteString("\n")
	for _, g := range p.Groups {
		var addresses []string
		for _, a := range g.Addresses {
			addresses = append(addresses, a.String())
		}
		for _, subnet := range g.Subnets {
			addresses = append(addresses, subnet.String())
		}
		groups.WriteString(prose.Wrap("", g.Name+": "+strings.Join(addresses, ", ")))
	}
	if p.Missing != "" {
		groups.WriteString("\n" + p.Missing + "\n")
	}
	_, err := io.WriteString(out, groups.String())
	return err
}
