// SPDX-License-Identifier: Apache-2.0

package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/health/inspect"
)

// NewSecretsCommand returns the command secrets.
func NewSecretsCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "secrets", Short: "Show and change the key that encrypts Secrets in etcd"}
	console.AddGroup(cmd, console.Changing, newSecretsRotateCommand())
	console.AddGroup(cmd, console.Reading, newSecretsStatusCommand())
	return cmd
}

type secretsStatusOptions struct{ session.Flags }

func newSecretsStatusCommand() *cobra.Command {
	var o secretsStatusOptions
	cmd := &cobra.Command{
		Use: "status", Short: "Show which keys the API servers use", Args: cobra.NoArgs,
		Example: "muster secrets status",
		RunE:    o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func (o *secretsStatusOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	have, err := c.Running(ctx)
	if err != nil {
		return err
	}
	keys := c.Inspect().Keys(ctx, have.Facts)
	if o.Output.Structured() {
		return console.Encode(c.Out, o.Output, struct {
			Schema string `json:"schema"`
			inspect.KeyStatus
		}{"muster/secrets/v1", keys})
	}
	return printKeys(c.Out, keys)
}

func printKeys(out io.Writer, keys inspect.KeyStatus) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "HOST\tKEYS\tIN USE")
	for _, k := range keys.ControlPlanes {
		used := "not yet"
		switch {
		case k.Error != "":
			used = "unknown: " + k.Error
		case k.Loaded:
			used = "yes"
		}
		names := strings.Join(k.Keys, ", ")
		if names == "" {
			names = "none"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", k.Host, names, used)
	}
	return errors.Join(table.Flush(), console.PrintLines(out, []string{"", keys.String()}))
}

type secretsRotateOptions struct{ session.Flags }

func newSecretsRotateCommand() *cobra.Command {
	var o secretsRotateOptions
	cmd := &cobra.Command{
		Use:     "rotate",
		Short:   "Encrypt all Secrets with a new key",
		Example: "muster secrets rotate",
		Long: "Encrypt all Secrets with a new key. muster creates the key and waits until every API server can decrypt with it. Then " +
			"muster switches encryption to the new key, rewrites all Secrets and removes the old key.\n\n" +
			"No service restarts. The rotation takes about two minutes, because API servers reload their keys once a minute.\n\n" +
			"Every control plane must be reachable. If the command is interrupted, run it again to resume.",
		Args: cobra.NoArgs,
		RunE: o.RunE(session.Changes, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	o.AddDryRun(cmd)
	return cmd
}

func (o *secretsRotateOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	err := c.Report(c.RotateKeys(ctx))
	if err == nil && !o.DryRun {
		fmt.Fprintln(c.Err, "All Secrets are encrypted with the new key.")
	}
	return err
}
