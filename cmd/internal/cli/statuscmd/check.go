// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/phases/preflight"
)

type checkOptions struct {
	session.Flags
	list, fix bool
}

// NewCheckCommand returns the command check.
func NewCheckCommand() *cobra.Command {
	var o checkOptions
	cmd := &cobra.Command{
		Use:     "check [HOST...]",
		Short:   "Check that the hosts meet the requirements",
		Example: "muster check\nmuster check w-3 --ignore swap",
		Long: "Run all preflight checks on every host in the inventory, or on the named hosts, and print one report. muster also tests that the hosts " +
			"can reach each other. Hosts that are installed also probe their services. Without --fix, the only change to the hosts is the upload of the muster-node binary.\n\n" +
			"With --fix, muster moves aside files that other clusters left on the hosts, and deletes " +
			"leftover pod network devices. `muster reset` restores the files. Hosts that belong to a cluster are not changed.",
		RunE: console.RunE(o.run),
	}
	o.Add(cmd)
	session.AddIgnore(cmd, &o.Ignore)
	console.AddOutput(cmd, &o.Output)
	cmd.Flags().BoolVar(&o.list, "list", false, "list the checks without contacting hosts")
	cmd.Flags().BoolVar(&o.fix, "fix", false, "move aside files that other clusters left on the hosts, and delete their pod network devices")
	return cmd
}

func (o *checkOptions) run(ctx context.Context, s console.Streams, args []string) error {
	if o.list {
		return printChecks(s.Out)
	}
	o.DryRun = !o.fix
	return o.With(ctx, s, session.Changes, func(c *session.Session) error {
		hosts, err := c.Hosts(args)
		if err = errors.Join(err, cluster.ValidateChecks(o.Ignore)); err == nil && o.fix {
			err = putAside(ctx, c, hosts)
		}
		if err != nil {
			return err
		}
		return o.check(ctx, c, hosts)
	})
}

func putAside(ctx context.Context, c *session.Session, hosts []string) error {
	r, err := c.PutAside(ctx, hosts...)
	if err != nil {
		return err
	}
	for _, t := range r.Plan.Tasks {
		for _, step := range t.Steps {
			console.PrintFolded(c.Err, fmt.Sprintf("%s: %s", t.Host, step))
		}
	}
	return nil
}

func (o *checkOptions) check(ctx context.Context, c *session.Session, hosts []string) error {
	have, findings, err := c.Check(ctx, hosts, o.Ignore...)
	if err != nil {
		return err
	}
	asked := slices.Sorted(maps.Keys(have.Facts))
	if !o.Output.Structured() {
		fmt.Fprint(c.Out, firewallNote(c.Inventory, have))
		err = printWays(c.Out, asked, have.Tried, have.Blocked)
	}
	answered := slices.DeleteFunc(asked, func(name string) bool { return !slices.Contains(hosts, name) })
	result := NewCheckJSON(len(answered), findings)
	result.Issues = have.Issues
	err = errors.Join(err, printCheck(c.Out, o.Output, result, len(hosts)), have.Unreachable(slices.Sorted(maps.Keys(have.LeftOut))...))
	if n := preflight.Errors(findings); n > 0 {
		return errors.Join(err, &exit.PreflightError{Errors: n, Fixed: o.fix})
	}
	return err
}

// CheckJSON is what `muster check -o json` prints.
type CheckJSON struct {
	Schema   string              `json:"schema"`
	Hosts    int                 `json:"hosts"` // that answered
	Findings []preflight.Finding `json:"findings"`
	Issues   []cluster.Issue     `json:"issues,omitempty"`
}

// NewCheckJSON returns the document for the findings on a number of hosts.
func NewCheckJSON(hosts int, findings []preflight.Finding) CheckJSON {
	if findings == nil {
		findings = []preflight.Finding{} // an empty list, not null
	}
	return CheckJSON{Schema: "muster/check/v1", Hosts: hosts, Findings: findings}
}

// printCheck prints findings on as many hosts as answered, of those that were asked.
func printCheck(out io.Writer, output console.Format, result CheckJSON, asked int) error {
	if output.Structured() {
		return console.Encode(out, output, result)
	}
	hosts, findings := result.Hosts, result.Findings
	if hosts == 0 {
		return nil // there is nothing to say of them
	}
	if err := render.Findings(out, findings); err != nil {
		return err
	}
	which := prose.Plural(asked, "host")
	if hosts < asked {
		which = fmt.Sprintf("%d of %s", hosts, which)
	}
	errors := preflight.Errors(findings)
	_, err := fmt.Fprintf(out, "%s, %d checks each: %s, %s\n%s",
		which, len(preflight.Names()), prose.Plural(errors, "error"), prose.Plural(len(findings)-errors, "warning"), render.OtherIssues(result.Issues, fault.HostCheck))
	return err
}

func printChecks(out io.Writer) error {
	var all []string
	for _, c := range preflight.Explain() {
		all = append(all, render.CheckText(c))
	}
	_, err := io.WriteString(out, strings.Join(all, "\n"))
	return err
}
