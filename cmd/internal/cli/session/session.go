// SPDX-License-Identifier: Apache-2.0

// Package session has the flags that commands share, and opens a cluster for them.
package session

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/progress"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/internal/access"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/remote/ssh"
)

// Session is an open cluster with the streams of a command.
type Session struct {
	*cluster.Cluster
	*progress.Reporter
	flags   *Flags
	verbose bool
}

// Access is how a command uses a cluster.
type Access int

// Values of Access.
const (
	Changes  Access = iota // locks it, except in a dry run
	Switches               // as Changes, and the workflow chooses the bundle
	Reads                  // may upload muster-node
	Visits                 // writes nothing on hosts
	Browses                // as Visits, with the bundle of any version
)

// HealthTimeout is that of cluster.Options. Tests shorten it.
var HealthTimeout time.Duration

// Options returns the options of a command's clusters, without questions and events.
func Options(ctx context.Context, s console.Streams, bundle string, a Access) (o cluster.Options, err error) {
	o = cluster.Options{Bundle: bundle, DryRun: a == Reads, Guest: a == Visits || a == Browses, HealthTimeout: HealthTimeout, Abandon: console.SecondInterrupt(ctx), Command: invocationOf(ctx).line}
	o.Need = map[Access]cluster.Need{Switches: cluster.NeedNothing, Browses: cluster.NeedAgent}[a]
	o.GetBundle = func(kubernetes string, inv inventory.Inventory) error { return GetBundle(ctx, s, kubernetes, inv) }
	o.SSH, err = SSHOptions(ctx, s)
	return o, err
}

// SSHOptions are what this computer contributes to connections.
func SSHOptions(ctx context.Context, s console.Streams) (ssh.Options, error) {
	home, err := os.UserHomeDir()
	if err != nil {
		return ssh.Options{}, err
	}
	sudo, err := SudoPassword.get()
	if err != nil {
		return ssh.Options{}, err
	}
	o := ssh.Options{
		Home: home, AgentSocket: os.Getenv("SSH_AUTH_SOCK"), Sudo: sudo,
		Logf: s.Notef,
	}
	if begun := time.Now(); invocationOf(ctx).verbose {
		o.Debug = func(line string) { console.PrintTimed(s.Err, begun, line) }
	}
	if console.OnTerminal() {
		o.Ask = console.AskSecret
	}
	return o, nil
}

// RunE returns the function of a command that calls run with the open cluster.
func (f *Flags) RunE(a Access, run func(context.Context, *Session, []string) error) func(*cobra.Command, []string) error {
	return console.RunE(func(ctx context.Context, s console.Streams, args []string) error {
		return f.With(ctx, s, a, func(c *Session) error { return run(ctx, c, args) })
	})
}

// With opens the cluster for a function. It prints the findings in its error.
func (f *Flags) With(ctx context.Context, s console.Streams, a Access, run func(*Session) error) error {
	o, err := Options(ctx, s, f.Bundle, a)
	if err != nil {
		return err
	}
	c := &Session{Reporter: progress.NewReporter(ctx, s, f.Output), flags: f, verbose: invocationOf(ctx).verbose}
	o.DryRun, o.Confirm, o.Events = o.DryRun || f.DryRun, c.confirm, c.Event
	if c.Cluster, err = f.open(ctx, s, o); err != nil {
		return err
	}
	defer c.Close()
	if o.SSH.Debug != nil && c.Pool.Bundle != nil {
		o.SSH.Debug("inventory " + c.File + ", bundle " + c.Pool.Bundle.Dir())
	}
	c.LoadMembers(ctx)
	handOver, err := useCallersKubeconfig(c.Inventory)
	if err != nil {
		return err
	}
	err = c.PrintFindings(run(c))
	if failed := handOver(); failed != nil {
		s.Warn("your kubeconfig may belong to root: " + failed.Error())
	}
	return err
}

// confirm has the person type the cluster's name.
func (c *Session) confirm(ctx context.Context, q cluster.Question) error {
	if c.flags.Yes || q.Optional && !c.Attended() {
		return nil
	}
	return c.Typed(ctx, q.String()+"\nType the cluster's name to go on:", c.Inventory.Cluster)
}

// Hosts returns the hosts that a command was given, or all of the inventory.
func (c *Session) Hosts(args []string) ([]string, error) {
	if err := cluster.Validate(c.Inventory, cluster.Converge{Hosts: args}); err != nil || len(args) > 0 {
		return args, err
	}
	return c.Inventory.Names(), nil
}

// Running asks the control planes that answer, and returns an error unless the cluster runs.
func (c *Session) Running(ctx context.Context) (cluster.State, error) {
	c.LeaveOut = cluster.Absent
	have, err := c.Observe(ctx, c.Inventory.ControlPlanes()...)
	return have, cmp.Or(err, have.Running(c.Inventory))
}

// Report prints the result of a workflow, and returns its error.
func (c *Session) Report(r cluster.Result, err error) error {
	switch {
	case c.flags.DryRun:
		return c.ReportLoss(r, nil, err)
	case !r.Done:
		return err
	case c.flags.Output.Structured():
		return errors.Join(console.Encode(c.Out, c.flags.Output, render.NewRunJSON(r.Report, r.Transfers, r.Before)), err)
	case c.verbose:
		render.Phases(c.Streams.Err, r.Report)
	}
	return errors.Join(render.Report(c.Streams, r.Report, r.Transfers), err)
}

// lossJSON is what a dry run, or a command that deletes data, prints with -o json.
type lossJSON struct {
	Schema  string      `json:"schema"`
	Cluster string      `json:"cluster"`
	Loss    string      `json:"loss"` // the text of the question
	Losses  []plan.Loss `json:"losses"`
	Tasks   []plan.ID   `json:"tasks"`
	// Done reports whether the run has succeeded. It is false after a dry run.
	Done    bool                  `json:"done"`
	Backups []cluster.SavedBackup `json:"backups,omitempty"` // that a reset has saved, the newest first
}

// ReportLoss is Report for a workflow that deletes data. saved may be nil.
func (c *Session) ReportLoss(r cluster.Result, saved []cluster.SavedBackup, err error) error {
	switch {
	case r.Question == nil:
	case c.flags.Output.Structured():
		doc := lossJSON{"muster/loss/v1", c.Inventory.Cluster, r.Question.String(), append([]plan.Loss{}, r.Plan.Losses...), []plan.ID{}, r.Done && err == nil, saved}
		for _, t := range r.Plan.Tasks {
			doc.Tasks = append(doc.Tasks, t.ID())
		}
		err = errors.Join(err, console.Encode(c.Out, c.flags.Output, doc))
	case c.flags.DryRun:
		c.Say("%s\nDry run: nothing was changed.", r.Question)
	}
	return err
}

// LogIn adds the cluster to the operator's kubeconfig, and prints how to use it.
func (c *Session) LogIn(ctx context.Context, k cluster.Kubeconfig) error {
	k, changed, err := c.Access().MergeKubeconfig(ctx, k)
	if err != nil {
		return err
	}
	what := "already has the cluster"
	if changed {
		what = "now has the cluster"
	}
	c.Say("%s %s. Try:\n  kubectl --context %s get nodes", k.Path, what, k.Context)
	if _, err := exec.LookPath("kubectl"); err != nil && runtime.GOOS == "linux" {
		c.Say("kubectl is not in $PATH. The bundle has it:\n  muster bundle extract kubectl --to ~/.local/bin")
	}
	return nil
}

// Inspect returns the reader of the cluster's hosts and objects.
func (c *Session) Inspect() *inspect.Cluster { return Inspect(c.Cluster) }

// Inspect returns the reader of a cluster's hosts and objects.
func Inspect(c *cluster.Cluster) *inspect.Cluster {
	return &inspect.Cluster{Inventory: c.Inventory, Pool: c.Pool}
}

// Backups returns the backups of the cluster.
func (c *Session) Backups() *backups.Cluster {
	return &backups.Cluster{Inventory: c.Inventory, Pool: c.Pool, Warn: c.warn}
}

// Access returns the logins of the cluster.
func (c *Session) Access() *access.Cluster {
	return &access.Cluster{Inventory: c.Inventory, Pool: c.Pool, Warn: c.warn}
}

func (c *Session) warn(text string) { c.Event(cluster.Event{Kind: cluster.EventWarning, Text: text}) }

// Settle waits until the hosts have ended their steps, if ctx has ended.
func (c *Session) Settle(ctx context.Context) error {
	return c.Pool.Settle(ctx, c.Options.Abandon, func(host string) { c.Event(cluster.Event{Kind: cluster.EventHostEnded, Text: host}) })
}
