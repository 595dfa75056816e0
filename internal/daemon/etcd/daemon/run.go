// SPDX-License-Identifier: Apache-2.0

// Package daemon is the program muster-etcd.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
)

// Exit codes, see the command's documentation. The other one is etcd.ExitRefused.
const (
	exitError     = 1
	exitUsage     = 2
	exitUnhealthy = 3
)

// These bound the commands. etcd itself answers "no leader" after up to 7 seconds
// (its request timeout), which is worth waiting for; a removal may have to wait for
// members to have known each other for a while; a large database takes minutes.
const (
	askTimeout     = 30 * time.Second
	changeTimeout  = 2 * time.Minute
	defragTimeout  = time.Hour
	copyTimeout    = time.Hour
	versionTimeout = time.Minute
)

// usageError is a mistake on the command line.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// errUnhealthy says that the report printed is a bad one.
var errUnhealthy = errors.New("etcd member is not healthy")

func exitCode(err error, stderr io.Writer) int {
	if err == nil {
		return 0
	}
	fmt.Fprintln(stderr, "muster-etcd:", err)
	var usage usageError
	var refusal membership.Refusal
	switch {
	case errors.As(err, &usage):
		return exitUsage
	case errors.Is(err, errUnhealthy):
		return exitUnhealthy
	case errors.As(err, &refusal):
		return etcd.ExitRefused
	default:
		return exitError
	}
}

// command is one invocation: its flags, and where its answer goes.
type command struct {
	in              io.Reader
	out, log        io.Writer
	config, initial string
	output          string
	force           bool
}

// Main runs the program, and returns its exit code.
func Main() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	err := run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
	return exitCode(err, os.Stderr)
}

func run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) error {
	c := &command{in: in, out: out, log: errOut}
	root := group("muster-etcd", "One member of a cluster's etcd")
	root.SilenceErrors, root.SilenceUsage = true, true
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errOut)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	root.CompletionOptions.DisableDefaultCmd = true
	root.PersistentFlags().StringVar(&c.config, "config", "/etc/muster/etcd.yaml", "configuration of the member")
	root.PersistentFlags().StringVar(&c.initial, "initial", "", "file of the initial cluster, instead of the one that the configuration names")

	whatIf := group("what-if", "Say what a change would mean, and change nothing")
	whatIf.AddCommand(c.asks("remove NAME", "What if a member were removed?", askTimeout, c.whatIfRemoved),
		c.asks("recover", "Check whether the local member could continue alone", askTimeout, c.whatIfRecovered))
	defrag := c.asks("defrag", "Defragment the databases of all members, the leader's last", defragTimeout, c.defragment)
	defrag.Flags().BoolVar(&c.force, "force", false, "also where little would be gained")
	root.AddCommand(
		c.does("serve", "Run the member until SIGTERM", c.serve),
		c.asks("health", "Ask the local member whether it can serve", askTimeout, c.health),
		c.asks("members", "List the members of the cluster and their health", askTimeout, c.members),
		c.asks("remove NAME", "Remove a member, by name, ID or peer URL, if the others keep a quorum", changeTimeout, c.remove),
		c.asks("move-leader [NAME]", "Make NAME the leader, or any member other than the local one", changeTimeout, c.moveLeader),
		c.asks("rejoin", "Let the local member join again after its cluster removed it", changeTimeout, c.rejoin),
		c.asks("recover", "Make the local member, which must not run, a cluster of its own after the others were lost", copyTimeout, c.recover),
		defrag, whatIf,
		c.asks("complete-upgrade", "Wait until all members have their data in this program's version, and cancel a downgrade", versionTimeout, c.completeUpgrade),
		c.asks("prepare-downgrade MINOR", "Have the members convert their data to the previous minor version of etcd", versionTimeout, c.prepareDowngrade),
		c.reports(&cobra.Command{Use: "version", Short: "Print the version of etcd in this program", Args: arguments("version", ""), RunE: c.version}),
		c.does("snapshot FILE", "Write a snapshot of the local member to a file, and test that it can be restored", snapshot),
		c.asks("restore FILE", "Make the local member, which must not run, a new cluster with the data of a snapshot", copyTimeout, c.restore),
	)
	root.AddCommand(c.backups()...)
	root.AddCommand(c.share(), c.standby(), c.events())
	return root.ExecuteContext(ctx)
}

// group is a command that only has others below it.
func group(name, short string) *cobra.Command {
	g := &cobra.Command{Use: name, Short: short, RunE: func(*cobra.Command, []string) error { return nil }}
	g.Args = func(_ *cobra.Command, args []string) error {
		var names []string
		for _, c := range g.Commands() {
			if c.Name() != "help" {
				names = append(names, c.Name())
			}
		}
		return usageError{fmt.Errorf("%s: want a command (%s), got %q", name, strings.Join(names, ", "), args)}
	}
	return g
}

// does makes a command. use names its argument, in brackets if it may be missing.
func (c *command) does(use, short string, do func(ctx context.Context, conf etcd.Config, arg string) error) *cobra.Command {
	name, arg, _ := strings.Cut(use, " ")
	return &cobra.Command{
		Use: use, Short: short, Args: arguments(name, arg),
		RunE: func(cmd *cobra.Command, args []string) error {
			conf, err := etcd.Load(c.config)
			if err != nil {
				return err
			}
			if c.initial != "" {
				conf = conf.WithInitialFile(c.initial)
			}
			return do(cmd.Context(), conf, strings.Join(args, ""))
		},
	}
}

// arguments checks the arguments of a command, which takes arg: one, none if it is empty,
// or perhaps one if it is in brackets.
func arguments(name, arg string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		switch {
		case arg == "" && len(args) > 0:
			return usageError{fmt.Errorf("%s takes no arguments, got %q", name, args)}
		case len(args) > 1 || len(args) == 0 && arg != "" && arg[0] != '[':
			return usageError{fmt.Errorf("%s takes one argument, %s, got %q", name, arg, args)}
		}
		return nil
	}
}

// asks makes a command that prints a report within a time.
func (c *command) asks(use, short string, within time.Duration, do func(ctx context.Context, conf etcd.Config, arg string) error) *cobra.Command {
	cmd := c.does(use, short, func(ctx context.Context, conf etcd.Config, arg string) error {
		ctx, cancel := context.WithTimeout(ctx, within)
		defer cancel()
		return do(ctx, conf, arg)
	})
	return c.reports(cmd)
}

// reports adds the choice of the output to a command.
func (c *command) reports(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVarP(&c.output, "output", "o", "text", "text or json")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if c.output != "text" && c.output != "json" {
			return usageError{fmt.Errorf("output %q: want text or json", c.output)}
		}
		return nil
	}
	return cmd
}

// progress reports the member's state to systemd, and logs each change. It ignores errors, as the
// program also runs without systemd.
type progress struct {
	log     io.Writer
	onReady func() // optional

	lock sync.Mutex
	last string
}

func (p *progress) Ready() {
	notify(daemon.SdNotifyReady)
	if p.onReady != nil {
		p.onReady()
	}
	p.Status("serves, with a vote")
}

func (p *progress) Status(text string) {
	p.lock.Lock()
	defer p.lock.Unlock()
	if text == p.last {
		return
	}
	p.last = text
	notify("STATUS=" + strings.ReplaceAll(text, "\n", "; "))
	fmt.Fprintln(p.log, "muster-etcd:", text)
}

func notify(state string) { _, _ = daemon.SdNotify(false, state) }

func (c *command) serve(ctx context.Context, conf etcd.Config, _ string) error {
	context.AfterFunc(ctx, func() { notify(daemon.SdNotifyStopping) })
	p := &progress{log: c.log}
	if timeout, err := time.ParseDuration(os.Getenv(watchdogVariable)); err == nil && timeout > 0 {
		p.onReady = sync.OnceFunc(func() { go feedWatchdog(ctx, &http.Transport{}, timeout, notify) })
	}
	return member.Serve(ctx, conf, p)
}
