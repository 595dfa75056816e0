// SPDX-License-Identifier: Apache-2.0

// Package cli is the program muster. Each package below it whose name ends in cmd has a group of commands. A command is a struct of
// options, a constructor that binds flags to them, and a run function, which calls package cluster or fleet and prints the result.
package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/accesscmd"
	"github.com/muster-project/muster/cmd/internal/cli/addonscmd"
	"github.com/muster-project/muster/cmd/internal/cli/backupcmd"
	"github.com/muster-project/muster/cmd/internal/cli/bundlecmd"
	"github.com/muster-project/muster/cmd/internal/cli/clustercmd"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/debugcmd"
	"github.com/muster-project/muster/cmd/internal/cli/etcdcmd"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/cmd/internal/cli/fleetcmd"
	"github.com/muster-project/muster/cmd/internal/cli/inventorycmd"
	"github.com/muster-project/muster/cmd/internal/cli/labcmd"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/cmd/internal/cli/statuscmd"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/text/screen"
	"github.com/muster-project/muster/internal/version"
	"github.com/muster-project/muster/internal/version/buildinfo"
)

// gcPercent keeps the heap small. Most of it is connections to hosts, which stay to the end, and Go's default
// would reserve as much again for garbage.
const gcPercent = 50

// Main runs muster, and returns its exit code.
func Main() int {
	cobra.EnableCommandSorting = false // phases are listed in their order, commands as they are needed
	if buildinfo.Installed() {
		version.Version = strings.TrimPrefix(buildinfo.ModuleVersion(), "v")
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	session.SudoPassword.TakeVariable()
	ctx, stuck := console.Interruptible(context.Background())
	code := make(chan int, 1)
	go func() { code <- run(ctx, os.Args[1:], console.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}) }()
	select {
	case c := <-code:
		return c
	case <-stuck:
		exit.PrintStuck(os.Stderr)
		return exit.Interrupted
	}
}

// run is the program: it returns the exit code. All that it prints goes through
// screen.Writers: much of it comes from hosts.
func run(ctx context.Context, args []string, s console.Streams) int {
	out, errOut := screen.New(s.Out), screen.New(s.Err)
	defer out.Flush()    //nolint:errcheck // what did not arrive cannot be reported there
	defer errOut.Flush() //nolint:errcheck // the same
	s.Out, s.Err = out, errOut
	root := newRootCommand(s)
	if len(args) > 1 && (args[0] == "-v" || args[0] == "--verbose") { // alone, -v is the version
		args = append([]string{"--verbose=true"}, args[1:]...)
	}
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	switch {
	case err == nil:
		return exit.OK
	case ctx.Err() != nil:
		exit.PrintInterrupted(s, err)
		return exit.Interrupted
	}
	exit.Print(s, err)
	return exit.Code(err)
}

func newRootCommand(s console.Streams) *cobra.Command {
	root := &cobra.Command{
		Use:           "muster",
		Short:         "Kubernetes on plain Linux machines, over SSH",
		Long:          "Kubernetes on plain Linux machines, over SSH. `muster help topics` lists the pages of the manual. If a cluster is in trouble, start with `muster help emergencies`.",
		Example:       "muster inventory new root@10.0.0.11 root@10.0.0.12 && muster init\nsource <(muster completion bash)",
		Version:       version.Version,
		SilenceErrors: true, SilenceUsage: true,
		PersistentPreRun:  session.NoteCommand,
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: true},
	}
	root.SetIn(s.In)
	root.SetOut(s.Out)
	root.SetErr(s.Err)
	root.SetVersionTemplate("muster {{.Version}}\n")
	console.AddGroup(root, console.Changing, clustercmd.NewInitCommand(), clustercmd.NewApplyCommand(), clustercmd.NewUpgradeCommand(), clustercmd.NewRollbackCommand())
	console.AddGroup(root, "Commands for maintenance and recovery:", maintenanceCommands()...)
	console.AddGroup(root, console.Reading, statuscmd.NewCheckCommand(), clustercmd.NewPlanCommand(), statuscmd.NewStatusCommand(), statuscmd.NewDriftCommand(), statuscmd.NewHistoryCommand(), fleetcmd.NewUICommand())
	console.AddGroup(root, console.Managing, backupcmd.NewBackupCommand(), backupcmd.NewVolumesCommand(), accesscmd.NewCertsCommand(), etcdcmd.NewEtcdCommand(), fleetcmd.NewFleetCommand())
	console.AddGroup(root, console.Local, inventorycmd.NewInventoryCommand(), addonscmd.NewAddonsCommand(), accesscmd.NewKubeconfigCommand(), bundlecmd.NewBundleCommand(), labcmd.NewLabCommand(), bundlecmd.NewVerifyCommand(), newVersionCommand())
	root.SetHelpCommand(newHelpCommand())
	lists := addOccasional(root, "More commands for hosts and the cluster:", clusterCommands()) + "\n\n" +
		addOccasional(root, "Commands for problems with Services, pods or the network:", debugCommands())
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return fmt.Errorf("%w; `%s --help` lists the flags", err, cmd.CommandPath())
	})
	finish(root)
	root.SetUsageTemplate(strings.NewReplacer(
		".FlagUsages", fmt.Sprintf(".FlagUsagesWrapped %d", prose.Width),
		"more information about a command", "details",
	).Replace(additionalCommands.ReplaceAllLiteralString(root.UsageTemplate(), lists)))
	return root
}

// additionalCommands matches the table of commands without a group in cobra's template.
var additionalCommands = regexp.MustCompile(`Additional Commands:.*\n.*?{{end}}{{end}}`)

// addOccasional adds commands to the root, and returns their names below a title for the first help page, which
// a line for each would double.
func addOccasional(root *cobra.Command, title string, commands []*cobra.Command) string {
	root.AddCommand(commands...)
	var names []string
	for _, c := range commands {
		names = append(names, c.Name())
	}
	return title + "\n  " + strings.Join(prose.Lines(strings.Join(names, ", "), prose.Width-2, ""), "\n  ")
}

func maintenanceCommands() []*cobra.Command {
	return []*cobra.Command{
		clustercmd.NewJoinCommand(), clustercmd.NewRemoveCommand(), clustercmd.NewReplaceCommand(),
		clustercmd.NewMaintenanceCommand(), clustercmd.NewRollingCommand(), clustercmd.NewUndoCommand(),
		backupcmd.NewRestoreCommand(), backupcmd.NewStandbyCommand(), clustercmd.NewResetCommand(),
	}
}

func clusterCommands() []*cobra.Command {
	return []*cobra.Command{
		clustercmd.NewAdoptCommand(), statuscmd.NewScaleCommand(), clustercmd.NewPhaseCommand(), clustercmd.NewSampleCommand(),
		inventorycmd.NewSSHSetupCommand(), statuscmd.NewPortsCommand(), statuscmd.NewVulnerabilitiesCommand(),
		accesscmd.NewSecretsCommand(), addonscmd.NewImagesCommand(),
	}
}

func debugCommands() []*cobra.Command {
	return []*cobra.Command{
		debugcmd.NewDiagnoseCommand(), debugcmd.NewTestCommand(), debugcmd.NewBenchCommand(), debugcmd.NewNetnsCommand(),
		debugcmd.NewCaptureCommand(), debugcmd.NewSupportCommand(), debugcmd.NewExplainCommand(),
	}
}

func newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version", Args: cobra.NoArgs,
		Example: "muster version",
		RunE:    console.RunE(runVersion),
	}
}

func runVersion(_ context.Context, s console.Streams, _ []string) error {
	_, err := fmt.Fprintln(s.Out, "muster", version.Version)
	return err
}

// Commands returns the tree of commands, for generators of documentation.
func Commands() *cobra.Command {
	return newRootCommand(console.Streams{Out: io.Discard, Err: io.Discard})
}
