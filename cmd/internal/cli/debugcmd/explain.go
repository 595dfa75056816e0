// SPDX-License-Identifier: Apache-2.0

package debugcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/health/diagnose/stuck"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/text/nearest"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/phases/adopt"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/upgrade"
)

// NewExplainCommand returns the command explain.
func NewExplainCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "explain FAULT|exit CODE",
		Short:   "Explain a fault by its name, or a container's exit code",
		Example: "muster explain exit 137\nmuster explain pods-apart",
		Long: "Explain a fault or a check. Use the name that appears in the manual and in `-o json` output, as in `muster explain pods-apart`. " +
			"You can also look up a container's exit code, as in `muster explain exit 137`. No host is contacted.",
		Args: cobra.RangeArgs(1, 2),
		RunE: console.RunE(runExplain),
	}
}

func runExplain(_ context.Context, s console.Streams, args []string) error {
	if len(args) == 2 || args[0] == "exit" {
		return explainExit(s.Out, args)
	}
	return explainFault(s.Out, args[0])
}

func explainExit(out io.Writer, args []string) error {
	code := -1
	if len(args) == 2 && args[0] == "exit" {
		if n, err := strconv.ParseUint(args[1], 10, 8); err == nil {
			code = int(n)
		}
	}
	if code < 0 {
		return errors.New("an exit code is a number from 0 to 255: write `muster explain exit 137`")
	}
	c := workload.ExplainExit(code)
	_, err := io.WriteString(out, prose.Wrap("", fmt.Sprintf("exit code %d: %s", code, c.Says))+prose.Wrap("  ", "next: "+c.Remedy))
	return err
}

func explainFault(out io.Writer, name string) error {
	var names []string
	for _, f := range slices.Concat(diagnose.Faults(), service.Faults(), stuck.Faults()) {
		if string(f.Code) == name {
			_, err := io.WriteString(out, prose.Wrap("", string(f.Code)+": "+f.Symptom)+prose.Wrap("  ", "next: "+f.Remedy))
			return err
		}
		names = append(names, string(f.Code))
	}
	for _, c := range slices.Concat(preflight.Explain(), upgrade.Explain(), adopt.Explain()) {
		if c.Name == name {
			_, err := io.WriteString(out, render.CheckText(c))
			return err
		}
		names = append(names, c.Name)
	}
	if near := nearest.One(name, names); near != "" {
		return fmt.Errorf("there is no fault %q; did you mean %s?", name, near)
	}
	return fmt.Errorf("there is no fault %q: `muster help troubleshooting` lists them", name)
}
