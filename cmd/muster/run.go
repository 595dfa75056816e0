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
		Long:          "Kubernetes on plain Linux machines, over SSH. The commands of `muster cluster` and `muster debug` also work without that word: `muster join w-3`.",
		Example:       "muster inventory new root@10.0.0.11 root@10.0.0.12 && muster init\nsource <(muster completion bash)",
		Version:       version.Version,
		SilenceErrors: true, SilenceUsage: true,
		PersistentPreRun:  noteCommand,
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: true},
	}
	root.SetIn(s.in)
	root.SetOut(s.out)
	root.SetErr(s.err)
	root.SetVersionTemplate("muster {{.Version}}\n")
	addGroup(root, changing, newInitCommand(), newApplyCommand(), newUpgradeCommand(), newRollbackCommand())
	addGroup(root, reading, newCheckCommand(), newPlanCommand(), newStatusCommand(), newDriftCommand(), newHistoryCommand(), newDebugCommand(), newUICommand())
	addGroup(root, managing, newClusterCommand(), newBackupCommand(), newCertsCommand(), newEtcdCommand(), newFleetCommand())
	addGroup(root, local, newInventoryCommand(), newAddonsCommand(), newKubeconfigCommand(), newBundleCommand(), newLabCommand(), newVerifyCommand(), newVersionCommand())
	root.SetHelpCommandGroupID(local)
	for _, c := range slices.Concat(newClusterCommand().Commands(), newDebugCommand().Commands()) {
		if c.Name() != "init" {
			c.Hidden, c.GroupID = true, ""
			root.AddCommand(c)
		}
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return fmt.Errorf("%w; `%s --help` lists the flags", err, cmd.CommandPath())
	})
	finish(root)
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", fmt.Sprintf(".FlagUsagesWrapped %d", prose.Width)))
	return root
}

func newClusterCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "cluster", Short: "Join, remove and reboot hosts; restore or reset the cluster", SuggestFor: []string{"host", "hosts", "node", "nodes"}}
	addGroup(cmd, changing, newInitCommand(), newAdoptCommand(), newJoinCommand(), newRemoveCommand(), newReplaceCommand(), newMaintenanceCommand(), newRollingCommand(),
		newUndoCommand(), newRestoreCommand(), newResetCommand(), newPhaseCommand(), newSampleCommand(), newSSHSetupCommand())
	addGroup(cmd, reading, newPortsCommand(), newVulnerabilitiesCommand())
	addGroup(cmd, managing, newSecretsCommand(), newImagesCommand(), newStandbyCommand())
	return cmd
}

func newDebugCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "debug", Short: "Find the cause of a problem with Services, pods or the network"}
	cmd.AddCommand(newDiagnoseCommand(), newTestCommand(), newBenchCommand(), newNetnsCommand(), newCaptureCommand(), newSupportCommand(), newExplainCommand())
	return cmd
}

func newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version", Args: cobra.NoArgs,
		Example: "muster version",
		RunE:    runE(runVersion),
	}
}

func runVersion(_ context.Context, s streams, _ []string) error {
	_, err := fmt.Fprintln(s.out, "muster", version.Version)
	return err
}

// printError shows an error, each of several on its own, with the evidence
// that was found at the place where it happened.
func printError(s streams, err error) {
	for _, e := range errtree.Flatten(err) {
		s.notef("muster: %v", e)
		var failed *plan.Error
		if errors.As(e, &failed) {
			for _, line := range failed.Evidence {
				s.notef("    %s", line)
			}
			if remedy := remedyFor(failed); remedy != "" {
				s.notef("  next: %s", remedy)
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
		return "" // the error after it has the commands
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
