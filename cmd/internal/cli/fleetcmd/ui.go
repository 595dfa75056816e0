// SPDX-License-Identifier: Apache-2.0

package fleetcmd

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/progress"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/cmd/internal/ui"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/inventory"
)

type uiOptions struct {
	fleetFlags
	port uint16
}

// NewUICommand returns the command ui.
func NewUICommand() *cobra.Command {
	var o uiOptions
	cmd := &cobra.Command{
		Use: "ui [PATH...]", Short: "Show clusters in a browser",
		Example: "muster ui\nmuster ui clusters/ --port 8080",
		Long: "Serve a web interface on the loopback address until you press Ctrl-C. It shows each cluster's hosts, services, certificates, " +
			"etcd, backups, releases, workloads, events, logs and past runs, and can open a shell in a pod.\n\n" +
			"PATH selects inventories as it does for `muster fleet`. The default is $MUSTER_INVENTORY, or the current directory.\n\n" +
			"Open the link that muster prints. Each link works only once, and muster prints a new link " +
			"when you have used it. See `muster help ui-guide` for details.",
		RunE: console.RunE(o.run),
	}
	o.addChoice(cmd)
	session.AddBundle(cmd, &o.bundle)
	cmd.Flags().Uint16Var(&o.port, "port", 0, "port `number` to listen on at 127.0.0.1 (default: any free port)")
	return cmd
}

func (o *uiOptions) run(ctx context.Context, s console.Streams, paths []string) error {
	if file := os.Getenv(inventoryfile.Variable); file != "" && len(paths)+len(o.files) == 0 {
		paths = []string{file}
	}
	options, err := session.Options(ctx, s, o.bundle, session.Browses)
	if err != nil {
		return err
	}
	if ask := options.SSH.Ask; ask != nil { // the prompt outlasts the page that has caused it
		options.SSH.Ask = func(_ context.Context, question string) ([]byte, error) { return ask(ctx, question) }
	}
	options.Events = progress.NewReporter(ctx, s, "").Event
	members := lastMembers{byFile: map[string][]inventory.Host{}}
	return ui.Serve(ctx, ui.Options{
		Port: o.port, AtOnce: o.parallel, Logf: options.SSH.Logf,
		Clusters: func() ([]fleet.Cluster, error) {
			all, err := o.clusters(paths)
			members.addTo(all)
			return all, err
		},
		Open: func(c fleet.Cluster) (ui.Cluster, func(), error) {
			opened, err := cluster.New(c.File, c.Inventory, c.Source, options)
			if err != nil {
				return nil, nil, err
			}
			members.load(ctx, opened)
			return shownCluster{session.Inspect(opened), opened}, func() { opened.Close() }, nil
		},
		Link: func(url string) { fmt.Fprintln(s.Out, url) },
	})
}

// lastMembers has the members of each cluster's pools from its last reading, so that a page lists them without a connection.
type lastMembers struct {
	mu     sync.Mutex
	byFile map[string][]inventory.Host
}

func (l *lastMembers) load(ctx context.Context, c *cluster.Cluster) {
	c.LoadMembers(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byFile[c.File] = slices.DeleteFunc(slices.Clone(c.Inventory.Hosts), func(h inventory.Host) bool { return h.Pool == "" })
}

func (l *lastMembers) addTo(all []fleet.Cluster) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, c := range all {
		if len(c.Inventory.Pools) > 0 {
			all[i].Inventory.Hosts = slices.Concat(c.Inventory.Hosts, l.byFile[c.File])
		}
	}
}

// shownCluster implements ui.Cluster.
type shownCluster struct {
	*inspect.Cluster
	opened *cluster.Cluster
}

func (c shownCluster) Status(ctx context.Context) (cluster.Status, error) {
	return c.opened.Status(ctx)
}

func (c shownCluster) Backups(ctx context.Context) (all []cluster.Backup, unreadable []string, err error) {
	return (&backups.Cluster{Inventory: c.Inventory, Pool: c.Pool}).List(ctx)
}
