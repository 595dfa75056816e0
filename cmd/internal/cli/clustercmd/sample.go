// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/sample"
)

type sampleOptions struct{ session.Flags }

// NewSampleCommand returns the command sample.
func NewSampleCommand() *cobra.Command {
	var o sampleOptions
	cmd := &cobra.Command{
		Use:     "sample",
		Short:   "Run and test a sample application",
		Example: "muster cluster sample",
		Long: "Runs a sample Deployment of two pods and waits until its Service answers on every node. No registry has its image, " +
			"which is why each node gets it from this computer: run the command again when hosts have joined.",
		Args: cobra.NoArgs,
		RunE: o.RunE(session.Changes, o.run),
	}
	o.Add(cmd)
	return cmd
}

func (o *sampleOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	r, err := c.RunSample(ctx)
	if err = c.Report(r, err); !r.Done {
		return err
	}
	c.Say("Service default/hello answers on port %d of every node. Try, in the cluster's network:", sample.NodePort)
	for _, h := range (phases.Cluster{Inventory: c.Inventory}).Nodes() {
		c.Say("  curl http://%s:%d/hostname", h.Address, sample.NodePort)
	}
	return err
}
