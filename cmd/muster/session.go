// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/remote/ssh"
)

// session is an open cluster with the streams of a command.
type session struct {
	*cluster.Cluster
	*reporter
	flags *clusterFlags
}

// access is how a command uses a cluster.
type access int

// Values of access.
const (
	changes  access = iota // locks it, except in a dry run
	switches               // as changes, and the workflow chooses the bundle
	reads                  // may upload muster-node
	visits                 // writes nothing on hosts
	browses                // as visits, with the bundle of any version
)

// healthTimeout is that of cluster.Options. Tests shorten it.
var healthTimeout time.Duration

// clusterOptions returns the options of a command's clusters, without questions and events.
func clusterOptions(ctx context.Context, s streams, bundle string, a access) (o cluster.Options, err error) {
	o = cluster.Options{Bundle: bundle, DryRun: a == reads, Guest: a == visits || a == browses, HealthTimeout: healthTimeout, Abandon: secondInterrupt(ctx), Command: invocationOf(ctx).line}
	o.Need = map[access]cluster.Need{switches: cluster.NeedNothing, browses: cluster.NeedAgent}[a]
	o.SSH, err = sshOptions(ctx, s)
	return o, err
}

// sshOptions are what this computer contributes to connections.
func sshOptions(ctx context.Context, s streams) (ssh.Options, error) {
	home, err := os.UserHomeDir()
	if err != nil {
		return ssh.Options{}, err
	}
	sudo, err := sudoPassword.get()
	if err != nil {
		return ssh.Options{}, err
	}
	o := ssh.Options{
		Home: home, AgentSocket: os.Getenv("SSH_AUTH_SOCK"), Sudo: sudo,
		Logf: s.notef,
	}
	if begun := time.Now(); invocationOf(ctx).verbose {
		o.Debug = func(line string) { printTimed(s.err, begun, line) }
	}
	if onTerminal() {
		o.Ask = askSecret
	}
	return o, nil
}

// runE returns the function of a command that calls run with the open cluster.
func (f *clusterFlags) runE(a access, run func(context.Context, *session, []string) error) func(*cobra.Command, []string) error {
	return runE(func(ctx context.Context, s streams, args []string) error {
		return f.with(ctx, s, a, func(c *session) error { return run(ctx, c, args) })
	})
}

// with opens the cluster for a function. It prints the findings in its error.
func (f *clusterFlags) with(ctx context.Context, s streams, a access, run func(*session) error) error {
	o, err := clusterOptions(ctx, s, f.bundle, a)
	if err != nil {
		return err
	}
	c := &session{reporter: newReporter(ctx, s, f.output), flags: f}
	o.DryRun, o.Confirm, o.Events = o.DryRun || f.dryRun, c.confirm, c.event
	if c.Cluster, err = cluster.Open(f.file, o); err != nil {
		return err
	}
	defer c.Close()
	if o.SSH.Debug != nil && c.Pool.Bundle != nil {
		o.SSH.Debug("inventory " + c.File + ", bundle " + c.Pool.Bundle.Dir())
	}
	return c.explain(run(c))
}

// confirm has the person type the cluster's name.
func (c *session) confirm(ctx context.Context, q cluster.Question) error {
	if c.flags.yes || q.Optional && !c.attended() {
		return nil
	}
	return c.typed(ctx, q.String()+"\nType the cluster's name to go on:", c.Inventory.Cluster)
}

// hosts returns the hosts that a command was given, or all of the inventory.
func (c *session) hosts(args []string) ([]string, error) {
	if err := c.Validate(cluster.Converge{Hosts: args}); err != nil || len(args) > 0 {
		return args, err
	}
	return c.Names(), nil
}

// running asks the control planes that answer, and returns an error unless the cluster runs.
func (c *session) running(ctx context.Context) (cluster.State, error) {
	c.LeaveOut = cluster.Absent
	have, err := c.Observe(ctx, c.ControlPlanes()...)
	return have, cmp.Or(err, c.Runs(have))
}

// report prints the result of a workflow, and returns its error.
func (c *session) report(r cluster.Result, err error) error {
	switch {
	case c.flags.dryRun:
		return c.reportLoss(r, nil, err)
	case !r.Done:
		return err
	case c.flags.output.structured():
		return errors.Join(encode(c.out, c.flags.output, newRunJSON(r.Report, c.Pool.Transfers(), r.Before)), err)
	}
	return errors.Join(printReport(c.streams, r.Report, c.Pool.Transfers()), err)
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

// reportLoss is report for a workflow that deletes data. saved may be nil.
func (c *session) reportLoss(r cluster.Result, saved []cluster.SavedBackup, err error) error {
	switch {
	case r.Question == nil:
	case c.flags.output.structured():
		doc := lossJSON{"muster/loss/v1", c.Inventory.Cluster, r.Question.String(), append([]plan.Loss{}, r.Plan.Losses...), []plan.ID{}, r.Done && err == nil, saved}
		for _, t := range r.Plan.Tasks {
			doc.Tasks = append(doc.Tasks, t.ID())
		}
		err = errors.Join(err, encode(c.out, c.flags.output, doc))
	case c.flags.dryRun:
		c.say("%s\nDry run: nothing was changed.", r.Question)
	}
	return err
}

// logIn adds the cluster to the operator's kubeconfig, and prints how to use it.
func (c *session) logIn(ctx context.Context, k cluster.Kubeconfig) error {
	k, changed, err := c.MergeKubeconfig(ctx, k)
	if err != nil {
		return err
	}
	what := "has the cluster already"
	if changed {
		what = "now has the cluster"
	}
	c.say("%s %s. Try:\n  kubectl --context %s get nodes", k.Path, what, k.Context)
	return nil
}
