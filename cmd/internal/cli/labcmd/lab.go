// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package labcmd has the commands below `muster lab`.
package labcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/lab"
)

const labName = "demo"

// NewLabCommand is `muster lab`: virtual machines on this computer.
func NewLabCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "lab",
		Short: "Create virtual machines on this computer to try muster",
	}
	name := cmd.PersistentFlags().String("name", labName, "the lab's `name`")
	cmd.AddCommand(
		newLabUpCommand(name), newLabDownCommand(name), newLabListCommand(),
		newLabSSHCommand(name), newLabConsoleCommand(name), newLabPackagesCommand(), newLabForwardCommand(),
	)
	for _, v := range labVerbs() {
		cmd.AddCommand(newLabVerbCommand(name, v))
	}
	return cmd
}

type labUpOptions struct {
	controlPlanes, workers, spares int
	memory, kubernetes             string
	bare, dualStack, sourceCheck   bool
	smallKernel                    bool
	systems                        []string
	name                           *string
}

func newLabUpCommand(name *string) *cobra.Command {
	o := labUpOptions{name: name}
	cmd := &cobra.Command{
		Use:     "up",
		Short:   "Create any missing lab machines, and start the lab",
		Example: "muster lab up --control-planes 3 --workers 1",
		Args:    cobra.NoArgs,
		RunE:    console.RunE(o.run),
	}
	f := cmd.Flags()
	f.IntVar(&o.controlPlanes, "control-planes", 1, "`number` of control planes, each with etcd")
	f.IntVar(&o.workers, "workers", 2, "`number` of workers")
	f.IntVar(&o.spares, "spares", 0, "`number` of spare workers, which are not added to the inventory")
	f.StringVar(&o.memory, "memory", "2G", "memory of each machine, such as 1536M or 2G; allocated only as it is used")
	f.StringVar(&o.kubernetes, "kubernetes", "", "`version` of Kubernetes in the inventory (default: the existing lab's version, or the newest)")
	f.BoolVar(&o.dualStack, "dual-stack", false, "write a dual-stack inventory (the machines always have both IPv4 and IPv6)")
	f.StringSliceVar(&o.systems, "system", nil, "operating `systems`, either one for all machines or one per machine: "+strings.Join(lab.Systems(), ", "))
	f.BoolVar(&o.sourceCheck, "source-check", false, "drop packets whose source address is not the machine's own, as cloud networks do")
	f.BoolVar(&o.smallKernel, "small-kernel", false, "without KVM, compile only the part of the kernel that a default cluster needs")
	f.BoolVar(&o.bare, "bare", false, "create only the machines, without an inventory")
	return cmd
}

func (o *labUpOptions) run(ctx context.Context, s console.Streams, _ []string) error {
	mib, err := parseMemory(o.memory)
	if err != nil {
		return err
	}
	if min(o.controlPlanes, o.workers, o.spares) < 0 || o.controlPlanes+o.workers+o.spares == 0 {
		return fmt.Errorf("%d control planes, %d workers, %d spares: a lab has at least one machine", o.controlPlanes, o.workers, o.spares)
	}
	if o.controlPlanes%2 == 0 && !o.bare {
		return fmt.Errorf("%d control planes, each with a member of etcd: use an odd number, or --bare for machines without an inventory", o.controlPlanes)
	}
	machines, err := lab.WithSystems(lab.Standard(o.controlPlanes, o.workers, o.spares, mib), o.systems...)
	if err != nil {
		return err
	}
	spec := lab.Spec{Name: *o.name, Machines: machines, Bare: o.bare, DualStack: o.dualStack, SourceCheck: o.sourceCheck, SmallKernel: o.smallKernel, Kubernetes: o.kubernetes}
	l, err := lab.Up(ctx, spec, func(e lab.Event) {
		s.Notef("%s", e)
	})
	if err != nil {
		return err
	}
	if o.bare {
		return nil
	}
	_, err = fmt.Fprintln(s.Out, l.Inventory())
	return err
}

// parseMemory gives MiB.
func parseMemory(s string) (int, error) {
	factor := 1
	digits, giga := strings.CutSuffix(s, "G")
	if giga {
		factor = 1024
	} else {
		digits = strings.TrimSuffix(s, "M")
	}
	n, err := strconv.Atoi(digits)
	if err != nil || n <= 0 || digits == s {
		return 0, fmt.Errorf("memory %q: must be a number of megabytes or gigabytes, as in 1536M or 2G", s)
	}
	return n * factor, nil
}

type labDownOptions struct {
	all  bool
	name *string
}

func newLabDownCommand(name *string) *cobra.Command {
	o := labDownOptions{name: name}
	cmd := &cobra.Command{
		Use:     "down",
		Short:   "Remove the lab: machines, network, disks, keys",
		Example: "muster lab down",
		Args:    cobra.NoArgs,
		RunE:    console.RunE(o.run),
	}
	cmd.Flags().BoolVar(&o.all, "all", false, "remove all of your labs, regardless of --name")
	return cmd
}

func (o *labDownOptions) run(ctx context.Context, s console.Streams, _ []string) error {
	names := []string{*o.name}
	if o.all {
		var err error
		if names, err = lab.Names(); err != nil {
			return err
		}
	}
	known, err := lab.Names()
	if err != nil {
		return err
	}
	var errs []error
	for _, n := range names {
		if !slices.Contains(known, n) {
			fmt.Fprintf(s.Err, "there is no lab %s; any leftovers were removed\n", n)
		}
		err := lab.Down(ctx, n)
		if err == nil && slices.Contains(known, n) {
			fmt.Fprintln(s.Err, "removed lab", n)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// labView is one lab in `muster lab list -o json`.
type labView struct {
	Name      string       `json:"name"`
	Namespace string       `json:"namespace"`
	API       string       `json:"api,omitempty"`
	Inventory string       `json:"inventory"`
	Machines  []lab.Status `json:"machines"`
}

type labListOptions struct{ output console.Format }

func newLabListCommand() *cobra.Command {
	var o labListOptions
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List labs and their machines",
		Example: "muster lab list",
		Args:    cobra.NoArgs,
		RunE:    console.RunE(o.run),
	}
	console.AddOutput(cmd, &o.output)
	return cmd
}

func (o *labListOptions) run(_ context.Context, s console.Streams, _ []string) error {
	views, err := labViews()
	if err != nil {
		return err
	}
	if !o.output.Structured() {
		return printLabs(s.Out, views)
	}
	return console.Encode(s.Out, o.output, struct {
		APIVersion string    `json:"apiVersion"`
		Labs       []labView `json:"labs"`
	}{"muster/v1", views})
}

func labViews() ([]labView, error) {
	names, err := lab.Names()
	if err != nil {
		return nil, err
	}
	views := []labView{}
	for _, n := range names {
		l, err := lab.Open(n)
		if errors.Is(err, os.ErrNotExist) {
			// Made halfway: nothing to tell but that down will remove it.
			views = append(views, labView{Name: n, Machines: []lab.Status{}})
			continue
		}
		if err != nil {
			return nil, err
		}
		machines, err := l.Machines()
		if err != nil {
			return nil, err
		}
		views = append(views, labView{n, l.Namespace(), l.API(), l.Inventory(), machines})
	}
	return views, nil
}

func printLabs(out io.Writer, views []labView) error {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "LAB\tMACHINE\tSTATE\tADDRESS\tSSH\tMEMORY\tROLES")
	for _, v := range views {
		for _, m := range v.Machines {
			roles := strings.Join(m.Roles, ",")
			if m.Spare {
				roles += " (spare)"
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t127.0.0.1:%d\t%dM\t%s\n",
				v.Name, m.Name, m.State, m.Address, m.SSHPort, m.MemoryMiB, roles)
		}
		if len(v.Machines) == 0 {
			fmt.Fprintf(w, "%s\t-\tincomplete\t-\t-\t-\t-\n", v.Name)
		}
	}
	return w.Flush()
}

type labSSHOptions struct{ name *string }

func newLabSSHCommand(name *string) *cobra.Command {
	o := labSSHOptions{name: name}
	return &cobra.Command{
		Use:     "ssh MACHINE [-- COMMAND...]",
		Short:   "Log in to a machine, or run a command there",
		Example: "muster lab ssh cp-1 -- uptime",
		Args:    cobra.MinimumNArgs(1),
		RunE:    console.RunE(o.run),
	}
}

func (o *labSSHOptions) run(ctx context.Context, s console.Streams, args []string) error {
	l, err := lab.Open(*o.name)
	if err != nil {
		return err
	}
	argv, err := l.SSH(args[0])
	if err != nil {
		return err
	}
	argv = append(argv, args[1:]...)
	// A Ctrl-C is ssh's to handle, not a reason to kill it.
	c := exec.CommandContext(context.WithoutCancel(ctx), argv[0], argv[1:]...)
	terminal := s.Raw()
	c.Stdin, c.Stdout, c.Stderr = terminal.In, terminal.Out, terminal.Err
	if err := c.Run(); err != nil {
		// Wrapped: the command's exit code becomes muster's.
		return fmt.Errorf("ssh to %s: %w", args[0], err)
	}
	return nil
}

type labConsoleOptions struct{ name *string }

func newLabConsoleCommand(name *string) *cobra.Command {
	o := labConsoleOptions{name: name}
	return &cobra.Command{
		Use:     "console MACHINE",
		Short:   "Print what a machine's kernel and systemd wrote to its console",
		Example: "muster lab console cp-1",
		Args:    cobra.ExactArgs(1),
		RunE:    console.RunE(o.run),
	}
}

func (o *labConsoleOptions) run(_ context.Context, s console.Streams, args []string) error {
	l, err := lab.Open(*o.name)
	if err != nil {
		return err
	}
	path, err := l.Console(args[0])
	if err != nil {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(s.Out, f)
	return errors.Join(err, f.Close())
}

// labVerb is a command that does one action on machines.
type labVerb struct {
	use, short, done string
	do               func(*lab.Lab, context.Context, string) error
}

func labVerbs() []labVerb {
	return []labVerb{
		{"start", "Start a machine, and wait until SSH answers", "started", (*lab.Lab).Start},
		{"stop", "Shut a machine down", "stopped", (*lab.Lab).Stop},
		{"kill", "Cut a machine's power", "killed", (*lab.Lab).Kill},
		{"erase", "Cut a machine's power, and erase its disk", "without power and data", (*lab.Lab).Erase},
		{"reboot", "Reboot a machine cleanly, and wait until SSH answers", "rebooted", (*lab.Lab).Reboot},
		{"pause", "Freeze a machine", "paused", (*lab.Lab).Pause},
		{"resume", "Resume a paused machine", "resumed", (*lab.Lab).Resume},
		{"cut", "Pull a machine's network cable", "cut off", (*lab.Lab).Cut},
		{"mend", "Put a machine's network cable back", "connected", (*lab.Lab).Mend},
	}
}

type labVerbOptions struct {
	name *string
	v    labVerb
}

func newLabVerbCommand(name *string, v labVerb) *cobra.Command {
	o := labVerbOptions{name: name, v: v}
	return &cobra.Command{
		Use:     v.use + " MACHINE...",
		Short:   v.short,
		Example: "muster lab " + v.use + " w-1",
		Args:    cobra.MinimumNArgs(1),
		RunE:    console.RunE(o.run),
	}
}

func (o *labVerbOptions) run(ctx context.Context, s console.Streams, args []string) error {
	l, err := lab.Open(*o.name)
	if err != nil {
		return err
	}
	var errs []error
	for _, machine := range args {
		begun := time.Now()
		err := o.v.do(l, ctx, machine)
		if err == nil {
			fmt.Fprintf(s.Err, "%s %s in %.1f s\n", machine, o.v.done, time.Since(begun).Seconds())
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// newLabPackagesCommand prints the argument of apt-get install.
func newLabPackagesCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "packages",
		Short:   "Print the Debian packages needed to build a lab",
		Example: "muster lab packages",
		Args:    cobra.NoArgs,
		RunE:    console.RunE(runLabPackages),
	}
}

func runLabPackages(_ context.Context, s console.Streams, _ []string) error {
	_, err := fmt.Fprintln(s.Out, strings.Join(lab.Packages(), " "))
	return err
}

// newLabForwardCommand is started by `muster lab up` only.
func newLabForwardCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "forward TARGETS...",
		Hidden: true,
		RunE:   console.RunE(runLabForward),
	}
}

func runLabForward(ctx context.Context, _ console.Streams, args []string) error {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	return lab.Forward(ctx, args)
}
