// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/internal/screen"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/version"
)

// Exit codes; docs/exit-codes.md explains them to users.
const (
	exitOK          = 0
	exitError       = 1 // anything without a code of its own
	exitPreflight   = 2 // hosts are not fit
	exitInventory   = 3 // the inventory file has faults
	exitUnreachable = 4 // a host could not be reached or entered, or was lost
	exitStep        = 5 // a step on a host failed
	exitPartial     = 6 // all was done but on hosts that could not be reached
	exitDrift       = 7 // the cluster differs from its inventory
	exitStale       = 8 // a saved plan is out of date
	exitInterrupted = 130
)

// exitCoder is an error that knows its exit code.
type exitCoder interface{ ExitCode() int }

// run is the program: it returns the exit code. All that it prints goes through
// screen.Writers: much of it comes from hosts.
func run(ctx context.Context, args []string, s streams) int {
	out, errOut := screen.New(s.out), screen.New(s.err)
	defer out.Flush()    //nolint:errcheck // what did not arrive cannot be reported there
	defer errOut.Flush() //nolint:errcheck // the same
	s.out, s.err = out, errOut
	root := newRootCommand(s)
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	switch {
	case err == nil:
		return exitOK
	case ctx.Err() != nil:
		printInterrupted(s, err)
		return exitInterrupted
	}
	printError(s, err)
	return exitCode(err)
}

func newRootCommand(s streams) *cobra.Command {
	root := &cobra.Command{
		Use:           "muster",
		Short:         "Kubernetes on plain Linux machines, over SSH",
		Version:       version.Version,
		SilenceErrors: true, SilenceUsage: true,
		PersistentPreRun:  noteCommand,
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: true},
	}
	root.SetIn(s.in)
	root.SetOut(s.out)
	root.SetErr(s.err)
	root.SetVersionTemplate("muster {{.Version}}\n")
	root.AddGroup(
		&cobra.Group{ID: "cluster", Title: "A cluster:"},
		&cobra.Group{ID: "fleet", Title: "Several clusters:"},
		&cobra.Group{ID: "look", Title: "How it is and what would change:"},
		&cobra.Group{ID: "supply", Title: "What a cluster is made from:"},
	)
	add := func(group string, commands ...*cobra.Command) {
		for _, c := range commands {
			c.GroupID = group
			root.AddCommand(c)
		}
	}
	add("cluster", newInitCommand(), newAdoptCommand(), newJoinCommand(), newApplyCommand(), newUndoCommand(), newRollbackCommand(), newPhaseCommand(), newSampleCommand(), newKubeconfigCommand(), newSecretsCommand(), newAddonsCommand(), newImagesCommand(), newRemoveCommand(), newReplaceCommand(), newMaintenanceCommand(), newRollingCommand(), newRestoreCommand(), newStandbyCommand(), newResetCommand(), newSSHSetupCommand())
	add("fleet", newFleetCommand(), newUICommand())
	add("look", newCheckCommand(), newPortsCommand(), newPlanCommand(), newDriftCommand(), newHistoryCommand(), newStatusCommand(), newDiagnoseCommand(), newTestCommand(), newBenchCommand(), newSupportCommand(), newExplainCommand(), newNetnsCommand(), newCaptureCommand(), newEtcdCommand(), newBackupCommand(), newCertsCommand(), newVulnerabilitiesCommand())
	add("supply", newInventoryCommand(), newBundleCommand(), newLabCommand())
	root.AddCommand(newVersionCommand(), newVerifyCommand())
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return fmt.Errorf("%w; `%s --help` lists the flags", err, cmd.CommandPath())
	})
	refuseUnknown(root)
	explainArguments(root)
	foldHelp(root)
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", fmt.Sprintf(".FlagUsagesWrapped %d", prose.Width)))
	return root
}

// refuseUnknown makes commands that only group others refuse what they do not
// have. Cobra would print their help and call it a success.
func refuseUnknown(c *cobra.Command) {
	if c.HasSubCommands() && !c.Runnable() {
		c.Args = noSuchCommand
		c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}
	for _, sub := range c.Commands() {
		refuseUnknown(sub)
	}
}

func noSuchCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var names []string
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			names = append(names, c.Name())
		}
	}
	hint := ""
	cmd.SuggestionsMinimumDistance = 2
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		hint = fmt.Sprintf("did you mean %s? ", strings.Join(near, " or "))
	}
	return fmt.Errorf("%s has no %q; %sit has %s", cmd.CommandPath(), args[0], hint, strings.Join(names, ", "))
}

// explainArguments has commands say what they take. Cobra counts "arg(s)", and
// calls an argument that is too many an unknown command.
func explainArguments(c *cobra.Command) {
	if fits := c.Args; fits != nil && !c.HasSubCommands() {
		c.Args = func(cmd *cobra.Command, args []string) error {
			if fits(cmd, args) == nil {
				return nil
			}
			form := cmd.Parent().CommandPath() + " " + cmd.Use
			switch {
			case len(args) < len(strings.Fields(cmd.Use))-1:
				return fmt.Errorf("`%s` is incomplete; write `%s`", strings.Join(append([]string{cmd.CommandPath()}, args...), " "), form)
			case inventoryfile.IsName(args[0]) && cmd.Flags().Lookup("file") != nil:
				return fmt.Errorf("%s takes no %q: an inventory file is named with -f %s", cmd.CommandPath(), args[0], args[0])
			}
			return fmt.Errorf("%s takes no %q: the command is `%s`", cmd.CommandPath(), args[len(args)-1], form)
		}
	}
	for _, sub := range c.Commands() {
		explainArguments(sub)
	}
}

// foldHelp breaks what commands say of themselves into lines that a terminal
// shows whole.
func foldHelp(c *cobra.Command) {
	paragraphs := strings.Split(c.Long, "\n\n")
	for i, p := range paragraphs {
		paragraphs[i] = prose.Paragraph(strings.ReplaceAll(p, "\n", " "))
	}
	c.Long = strings.Join(paragraphs, "\n\n")
	for _, sub := range c.Commands() {
		foldHelp(sub)
	}
}

func newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version", Args: cobra.NoArgs,
		RunE: runE(runVersion),
	}
}

func runVersion(_ context.Context, s streams, _ []string) error {
	_, err := fmt.Fprintln(s.out, "muster", version.Version)
	return err
}

// printError shows an error, each of several on its own, with the evidence
// that was found at the place where it happened.
func printError(s streams, err error) {
	say := func(text string) { fmt.Fprintln(s.err, prose.Fold(text, columnsOf(s.err))) }
	for _, e := range errtree.Flatten(err) {
		say(fmt.Sprint("muster: ", e))
		var failed *plan.Error
		if errors.As(e, &failed) {
			for _, line := range failed.Evidence {
				fmt.Fprintln(s.err, "    "+line)
			}
			if remedy := remedyFor(failed); remedy != "" {
				say("  next: " + remedy)
			}
		}
	}
}

// remedyFor says what to do about a failed step.
func remedyFor(e *plan.Error) string {
	if e.Remedy != "" {
		return fmt.Sprintf("on %s: %s", e.Host, e.Remedy)
	}
	if e.Phase == all.RollingPhase {
		return "" // the stoppedError after it has the commands
	}
	unit := ""
	if len(e.Evidence) > 0 {
		unit, _, _ = strings.Cut(e.Evidence[0], ":")
	}
	if unit == "" || strings.Contains(unit, " ") { // it is no line of a unit's journal
		return "correct the cause and run the same command again: it goes on from here"
	}
	return fmt.Sprintf("the lines above are from host %s (journalctl -u %s has more); correct the cause and run the same command again: it goes on from here",
		e.Host, unit)
}

func exitCode(err error) int {
	var coder exitCoder
	var drift *cluster.DriftError
	switch {
	case errors.As(err, &coder):
		return coder.ExitCode()
	case errtree.Has[*cluster.UnfitError](err), errtree.Has[*cluster.ForeignError](err), errtree.Has[*cluster.RenamedError](err):
		return exitPreflight
	case cluster.Unreachable(err):
		return exitUnreachable
	case errtree.Has[*plan.Error](err):
		return exitStep
	case errors.As(err, &drift) && len(drift.Drifted) > 0:
		return exitDrift
	case errtree.Has[*cluster.StaleError](err):
		return exitStale
	case errtree.Has[*cluster.LeftOutError](err), drift != nil:
		return exitPartial
	}
	return exitError
}

// firstCode returns the one of some exit codes that docs/exit-codes.md has first.
func firstCode(codes []int) int {
	for _, code := range []int{exitInterrupted, exitPreflight, exitInventory, exitUnreachable, exitStep, exitDrift, exitStale, exitPartial, exitError} {
		if slices.Contains(codes, code) {
			return code
		}
	}
	return exitOK
}

// preflightError says that hosts are not fit.
type preflightError struct {
	errors int
	fixed  bool // leftovers were put aside before
}

func (e *preflightError) Error() string {
	changed := "nothing was changed"
	if e.fixed {
		changed = "muster has put aside what it could"
	}
	return fmt.Sprintf("%s in the way; %s (--ignore CHECK turns one into a warning)", prose.Plural(e.errors, "finding"), changed)
}

// ExitCode is that of unfit hosts.
func (e *preflightError) ExitCode() int { return exitPreflight }
