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
	o := sampleOptions{session.Flags{Artifacts: []string{"agnhost"}}}
	cmd := &cobra.Command{
		Use:     "sample",
		Short:   "Run and test a sample application",
		Example: "muster sample",
		Long: "Run a sample Deployment with two pods, and wait until its Service answers on every node.\n\n" +
			"The sample image is not in any registry, so muster uploads it from this computer to each node. Run the command again after you join new hosts.",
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
