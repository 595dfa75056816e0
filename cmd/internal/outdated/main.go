// SPDX-License-Identifier: Apache-2.0

// Command outdated prints for each program that muster installs, and for each module that it
// imports, the pinned version, the newest patch release and the newest release, and then
// which pinned versions have known vulnerabilities. `make outdated` runs it. Package internal/bundle/build
// explains what has to be raised together.
//
// It needs a module proxy ($GOPROXY) and the Go vulnerability database ($GOVULNDB). The exit
// code is 1 if the proxy does not answer, and 0 if something is outdated.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/muster-project/muster/internal/goprogram"
	"github.com/muster-project/muster/internal/goprogram/vulnerability"
)

func main() {
	root := flag.String("root", ".", "top of muster's source tree")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, *root, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "outdated:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, root string, out io.Writer) error {
	pins, err := readPins(root)
	if err != nil {
		return err
	}
	for i := range pins {
		if err := pins[i].update(ctx, root); err != nil {
			return err
		}
	}
	if err := printPins(out, pins); err != nil {
		return err
	}
	return printVulnerabilities(ctx, out, pins)
}

func printPins(out io.Writer, pins []pinned) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "FOR\tMODULE\tPINNED\tPATCH\tNEWEST")
	for _, p := range pins {
		for _, m := range p.modules {
			newest := strings.TrimSpace(unless(m.version, m.newest) + " " + m.note)
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", p.name, m.path, m.version, unless(m.version, m.patch), newest)
		}
	}
	return w.Flush()
}

// unless returns a newer version, or a dash if it is the pinned one.
func unless(pinned, version string) string {
	if version == pinned {
		return "-"
	}
	return version
}

// printVulnerabilities searches for the pinned versions only, not for what they require:
// `muster vulnerabilities` does that for the programs that are installed.
func printVulnerabilities(ctx context.Context, out io.Writer, pins []pinned) error {
	all := goprogram.Program{Go: runtime.Version()}
	for _, p := range pins {
		for _, m := range p.modules {
			all.Modules = append(all.Modules, goprogram.Module{Path: m.path, Version: m.version})
		}
	}
	report, err := vulnerability.Find(ctx, "", []goprogram.Program{all})
	if err != nil {
		_, err = fmt.Fprintf(out, "\nKnown vulnerabilities are not listed: %v\n", err)
		return err
	}
	if _, err := fmt.Fprintf(out, "\nKnown vulnerabilities, as of %s: %d\n", report.Modified.UTC().Format(time.DateOnly), len(report.Findings)); err != nil {
		return err
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, f := range report.Findings {
		fixed := "not fixed"
		if f.Fixed != "" {
			fixed = "fixed in " + f.Fixed
		}
		fmt.Fprintf(w, "%s\t%s %s\t%s\t%s\n", strings.Join(append([]string{f.ID}, f.Aliases...), " "), f.Module, f.Version, fixed, f.Summary)
	}
	return w.Flush()
}
