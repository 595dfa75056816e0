// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/ui"
)

func newUICommand(s streams) *cobra.Command {
	var flags fleetFlags
	var port uint16
	cmd := &cobra.Command{
		Use: "ui [PATH...]", Short: "Show clusters in a browser",
		Long: "Serves pages about clusters on the loopback address until Ctrl-C: hosts, services, certificates, etcd, backups, releases, workloads, events, logs, " +
			"a shell in a pod, and past runs. PATH is as for `muster fleet`.\n\n" +
			"Open the link that it prints. A link works once; the next one is printed then. docs/ui.md has more.",
		RunE: func(cmd *cobra.Command, paths []string) error {
			options := ui.Options{
				Port: port, AtOnce: flags.parallel,
				Clusters: func() ([]fleet.Cluster, error) { return flags.clusters(paths) },
				Open: func(c fleet.Cluster) (ui.Cluster, func(), error) {
					one := clusterFlags{file: c.File, bundle: flags.bundle}
					opened, err := one.openRead(s, false, "", c.Inventory, c.Source, one.openAnyBundle)
					if err != nil {
						return nil, nil, err
					}
					opened.Pool.Guest = true
					if ask := opened.Pool.SSH.Ask; ask != nil { // the prompt outlasts the page that has caused it
						opened.Pool.SSH.Ask = func(_ context.Context, question string) ([]byte, error) { return ask(cmd.Context(), question) }
					}
					return opened.Cluster, opened.close, nil
				},
				Link: func(url string) { fmt.Fprintln(s.out, url) },
				Logf: func(format string, args ...any) { fmt.Fprintf(s.err, format+"\n", args...) },
			}
			return ui.Serve(cmd.Context(), options)
		},
	}
	flags.addChoice(cmd)
	addBundle(cmd, &flags.bundle)
	cmd.Flags().Uint16Var(&port, "port", 0, "`number` of the port on 127.0.0.1; without it, any free one")
	return cmd
}
