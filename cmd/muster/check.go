// SPDX-License-Identifier: Apache-2.0

package main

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
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/phases/preflight"
)

type checkOptions struct {
	clusterFlags
	list, fix bool
}

func newCheckCommand() *cobra.Command {
	var o checkOptions
	cmd := &cobra.Command{
		Use:     "check [HOST...]",
		Short:   "Check that the hosts meet the requirements",
		Example: "muster check\nmuster check w-3 --ignore swap",
		Long: "Asks every host of the inventory, or the named ones, and judges it by every check, all\n" +
			"in one report; then has the hosts try to reach each other. Nothing is changed on the\n" +
			"hosts but that the program muster-node is uploaded to them. With --fix, what other\n" +
			"clusters left there is put aside; `muster reset` puts it back.",
		RunE: runE(o.run),
	}
	o.add(cmd)
	addIgnore(cmd, &o.ignore)
	addOutput(cmd, &o.output)
	cmd.Flags().BoolVar(&o.list, "list", false, "list the checks without contacting hosts")
	cmd.Flags().BoolVar(&o.fix, "fix", false, "put aside what other clusters left on the hosts")
	return cmd
}

func (o *checkOptions) run(ctx context.Context, s streams, args []string) error {
	if o.list {
		return printChecks(s.out)
	}
	o.dryRun = !o.fix
	return o.with(ctx, s, changes, func(c *session) error {
		hosts, err := c.hosts(args)
		if err = errors.Join(err, cluster.ValidateChecks(o.ignore)); err == nil && o.fix {
			err = putAside(ctx, c, hosts)
		}
		if err != nil {
			return err
		}
		return o.check(ctx, c, hosts)
	})
}

func putAside(ctx context.Context, c *session, hosts []string) error {
	r, err := c.PutAside(ctx, hosts...)
	if err != nil {
		return err
	}
	for _, t := range r.Plan.Tasks {
		for _, step := range t.Steps {
			printFolded(c.err, fmt.Sprintf("%s: %s", t.Host, step))
		}
	}
	return nil
}

func (o *checkOptions) check(ctx context.Context, c *session, hosts []string) error {
	have, findings, err := c.Check(ctx, hosts, o.ignore...)
	if err != nil {
		return err
	}
	asked := slices.Sorted(maps.Keys(have.Facts))
	if !o.output.structured() {
		err = printWays(c.out, asked, have.Tried, have.Blocked)
		fmt.Fprint(c.out, firewallNote(c.Inventory, have))
	}
	answered := slices.DeleteFunc(asked, func(name string) bool { return !slices.Contains(hosts, name) })
	err = errors.Join(err, printCheck(c.out, o.output, len(answered), len(hosts), findings), have.Unreachable(slices.Sorted(maps.Keys(have.LeftOut))...))
	if n := preflight.Errors(findings); n > 0 {
		return errors.Join(err, &preflightError{errors: n, fixed: o.fix})
	}
	return err
}

// checkJSON is what `muster check -o json` prints.
type checkJSON struct {
	Schema   string              `json:"schema"`
	Hosts    int                 `json:"hosts"` // that answered
	Findings []preflight.Finding `json:"findings"`
}

func newCheckJSON(hosts int, findings []preflight.Finding) checkJSON {
	if findings == nil {
		findings = []preflight.Finding{} // an empty list, not null
	}
	return checkJSON{"muster/check/v1", hosts, findings}
}

// printCheck prints findings on as many hosts as answered, of those that were asked.
func printCheck(out io.Writer, output format, hosts, asked int, findings []preflight.Finding) error {
	if output.structured() {
		return encode(out, output, newCheckJSON(hosts, findings))
	}
	if hosts == 0 {
		return nil // there is nothing to say of them
	}
	if err := printFindings(out, findings); err != nil {
		return err
	}
	which := prose.Plural(asked, "host")
	if hosts < asked {
		which = fmt.Sprintf("%d of %s", hosts, which)
	}
	errors := preflight.Errors(findings)
	_, err := fmt.Fprintf(out, "%s, %d checks each: %s, %s\n",
		which, len(preflight.Names()), prose.Plural(errors, "error"), prose.Plural(len(findings)-errors, "warning"))
	return err
}

// printFindings shows each check once, with the hosts that differ from it: what
// was found are sentences, and most hosts have the same faults.
func printFindings(out io.Writer, findings []preflight.Finding) error {
	var checks []string
	byCheck := map[string][]preflight.Finding{}
	for _, f := range findings {
		if byCheck[f.Check] == nil {
			checks = append(checks, f.Check)
		}
		byCheck[f.Check] = append(byCheck[f.Check], f)
	}
	var text strings.Builder
	for _, check := range checks {
		var measured []string
		hosts := map[string][]string{}
		for _, f := range byCheck[check] {
			if hosts[f.Measured] == nil {
				measured = append(measured, f.Measured)
			}
			hosts[f.Measured] = append(hosts[f.Measured], f.Host)
		}
		for i, m := range measured {
			measured[i] = prose.Wrap("  ", strings.Join(hosts[m], ", ")+": "+m)
		}
		f := byCheck[check][0]
		text.WriteString(checkText(preflight.Explanation{Name: check, Severity: f.Severity, Wanted: f.Wanted, Remedy: f.Remedy}, measured...) + "\n")
	}
	_, err := io.WriteString(out, text.String())
	return err
}

func printChecks(out io.Writer) error {
	var all []string
	for _, c := range preflight.Explain() {
		all = append(all, checkText(c))
	}
	_, err := io.WriteString(out, strings.Join(all, "\n"))
	return err
}

// checkText is a check with what was measured, which is in lines already.
func checkText(c preflight.Explanation, measured ...string) string {
	return prose.Wrap("", fmt.Sprintf("%s: %s", c.Severity, c.Name)) + strings.Join(measured, "") + prose.Wrap("  ", "wanted: "+c.Wanted) + prose.Wrap("  ", "next: "+c.Remedy)
}
