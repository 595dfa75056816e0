// SPDX-License-Identifier: Apache-2.0

package etcdcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/session"
)

type recoverOptions struct{ session.Flags }

func newRecoverCommand() *cobra.Command {
	var o recoverOptions
	cmd := &cobra.Command{
		Use:     "recover HOST",
		Short:   "Recover from a lost quorum with the data of one host",
		Example: "muster etcd recover cp-1 --dry-run",
		Long: "Recover etcd after it has permanently lost quorum. muster restarts the etcd member on HOST as a single-member cluster with all its data. Writes that reached " +
			"only the lost members are lost. HOST keeps a copy of its old data. Afterwards, use `muster replace` to replace the lost hosts.\n\n" +
			"muster changes nothing while another member answers or could be started, because regaining quorum with that member would lose no data.",
		Args: cobra.ExactArgs(1),
		RunE: o.RunE(session.Changes, o.run),
	}
	o.Add(cmd)
	o.AddLoss(cmd)
	return cmd
}

func (o *recoverOptions) run(ctx context.Context, c *session.Session, hosts []string) error {
	g := cluster.Recover{Host: hosts[0]}
	r, err := c.Recover(ctx, g)
	if !r.Done {
		return c.ReportLoss(r, nil, err)
	}
	c.Say("etcd on %s now runs as a one-member cluster", g.Host)
	recovery, err := c.Inspect().Etcd().Recovery(ctx, g.Host)
	if err == nil && recovery.Former != "" {
		c.Say("a copy of the old data is in %s on %s: delete it when you are sure that nothing is missing", recovery.Former, g.Host)
	}
	for _, name := range g.Lost(c.Cluster, r.Before) {
		c.Say("next: muster replace %s", name)
	}
	return c.ReportLoss(r, nil, err)
}
