// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/sample"
)

func newSampleCommand(s streams) *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "sample",
		Short: "Run a sample Deployment, and test its Service on every node",
		Long: "Runs a sample Deployment of two pods and waits until its Service answers on every node. No registry has its image, " +
			"which is why each node gets it from this computer: run the command again when hosts have joined.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := flags.open(s, true)
			if err != nil {
				return err
			}
			defer c.close()
			c.LeaveOut = cluster.Absent
			have, err := c.observe(cmd.Context())
			if err != nil {
				return err
			}
			c.warnLeftOut(have)
			p, err := c.Plan(have, cluster.Sample{})
			if err != nil {
				return err
			}
			report, err := c.run(cmd.Context(), p)
			if err != nil {
				return err
			}
			if err := printReport(s, report, c.Pool.Transfers()); err != nil {
				return err
			}
			return errors.Join(printSample(s, phases.Cluster{Inventory: c.Inventory}), cluster.LeftOut(p))
		},
	}
	flags.add(cmd)
	return cmd
}

func printSample(s streams, c phases.Cluster) error {
	_, err := fmt.Fprintf(s.out, "Service default/hello answers on port %d of every node. Try, in the cluster's network:\n", sample.NodePort)
	for _, h := range c.Nodes() {
		fmt.Fprintf(s.out, "  curl http://%s:%d/hostname\n", h.Address, sample.NodePort)
	}
	return err
}
