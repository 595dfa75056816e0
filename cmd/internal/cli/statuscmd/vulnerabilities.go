// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/text/prose"
)

type vulnerabilitiesOptions struct {
	session.Flags
	database string
}

// NewVulnerabilitiesCommand returns the command vulnerabilities.
func NewVulnerabilitiesCommand() *cobra.Command {
	var o vulnerabilitiesOptions
	cmd := &cobra.Command{
		Use: "vulnerabilities [HOST...]", Short: "List known vulnerabilities of the installed binaries",
		Example: "muster vulnerabilities",
		Long: "List the known vulnerabilities in the binaries installed on the hosts and in their Go modules, each with the fixed version and a remedy. The data comes " +
			"from the Go vulnerability database. A module's vulnerability is listed even if the binary never calls the affected function.\n\n" +
			"The exit code is 1 if any vulnerability is found, and 0 otherwise. See `muster help versions` for details.",
		RunE: o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	AddDatabase(cmd, &o.database)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func (o *vulnerabilitiesOptions) run(ctx context.Context, c *session.Session, args []string) error {
	hosts, err := c.Hosts(args)
	if err != nil {
		return err
	}
	v, err := c.Inspect().Vulnerabilities(ctx, o.database, hosts)
	if err != nil {
		return err
	}
	err = console.PrintAs(c.Out, o.Output, v, printVulnerabilities)
	return errors.Join(err, Vulnerable(v))
}

// AddDatabase adds --db.
func AddDatabase(cmd *cobra.Command, database *string) {
	cmd.Flags().StringVar(database, "db", "", "URL of the vulnerability database, or a directory with a copy (default $GOVULNDB or the public one)")
}

// Vulnerable returns an error if there are vulnerabilities, or hosts whose programs are not
// known.
func Vulnerable(v inspect.Vulnerabilities) error {
	if len(v.Found) > 0 {
		return fmt.Errorf("the binaries of cluster %s have %s", v.Cluster, vulnerabilityCount(v))
	}
	if len(v.Unknown) > 0 {
		return fmt.Errorf("the binaries of %s are not known", prose.Plural(len(v.Unknown), "host"))
	}
	return nil
}

// vulnerabilityCount counts each vulnerability once, whatever versions have it.
func vulnerabilityCount(v inspect.Vulnerabilities) string {
	ids := map[string]bool{}
	for _, found := range v.Found {
		ids[found.ID] = true
	}
	if len(ids) == 1 {
		return "1 known vulnerability"
	}
	return fmt.Sprintf("%d known vulnerabilities", len(ids))
}

func printVulnerabilities(out io.Writer, v inspect.Vulnerabilities) error {
	var text strings.Builder
	if len(v.Found) == 0 && len(v.Unknown) == 0 {
		text.WriteString("No binary has a known vulnerability.\n")
	}
	for _, found := range v.Found {
		fixed := "no version fixes it"
		if found.Fixed != "" {
			fixed = "fixed in " + found.Fixed
		}
		text.WriteString(prose.Wrap("", strings.Join(append([]string{found.ID}, found.Aliases...), " ")+": "+found.Summary))
		text.WriteString(prose.Wrap("  ", fmt.Sprintf("%s %s, %s", found.Module, found.Version, fixed)))
		for _, p := range found.Programs {
			text.WriteString(prose.Wrap("    ", path.Base(p.Path)+" on "+strings.Join(p.Hosts, ", ")))
		}
		text.WriteString(prose.Wrap("  ", "next: "+vulnerabilityRemedy(found)) + "\n")
	}
	for _, u := range v.Unknown {
		text.WriteString(prose.Wrap("", u.Host+": "+u.Problem) + "\n")
	}
	if !v.Database.IsZero() {
		text.WriteString(prose.Wrap("", "The database was last changed on "+v.Database.UTC().Format(time.DateOnly)+"."))
	}
	_, err := io.WriteString(out, text.String())
	return err
}

// vulnerabilityRemedy says how to remove a vulnerability.
func vulnerabilityRemedy(v inspect.Vulnerability) string {
	in := func(b inspect.InBundle) bool {
		return slices.ContainsFunc(v.Programs, func(p inspect.VulnerableProgram) bool { return p.Bundle == b })
	}
	var steps []string
	switch {
	case in(inspect.BundleVulnerable) && v.Fixed == "":
		steps = append(steps, "https://pkg.go.dev/vuln/"+v.ID+" has what is known about it")
	case in(inspect.BundleVulnerable):
		steps = append(steps, fmt.Sprintf("the bundle has it too: get one with %s %s, by `muster bundle patch` or a newer muster, and then run `muster apply`", v.Module, v.Fixed))
	case in(inspect.BundleFixed):
		steps = append(steps, "`muster apply` installs the bundle's binaries, which do not have it")
	}
	if in(inspect.BundleWithout) {
		steps = append(steps, "update binaries that are not in the bundle with the tool that installed them")
	}
	return strings.Join(steps, "; ")
}
