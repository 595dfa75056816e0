// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/step"
	"github.com/muster-project/muster/remote"
)

func newRollingCommand(s streams) *cobra.Command {
	var flags clusterFlags
	var goal cluster.Rolling
	cmd := &cobra.Command{
		Use:   "rolling [HOST...] [-- COMMAND...]",
		Short: "Run a command on all hosts in turn, reboot them, or both",
		Long: "Runs a command as root on all hosts, or on the named ones, and reboots them with --reboot: control planes first, one at a time, then the workers, " +
			"a tenth of them at once. Before its turn, the pods of a host move to other nodes, which respects disruption budgets, and the leadership of etcd to another host. " +
			"The next hosts follow when it works again and all pods are ready.\n\n" +
			"If a host fails, no other one begins. The failed host takes no new pods, and muster prints the commands that go on, or return it to service.\n\n" +
			"The command has no input. Its output is printed, and saved on this computer.",
		Example: "  muster rolling --reboot=if-required -- \\\n" +
			"    sh -c 'apt-get update && apt-get -y dist-upgrade'\n" +
			"  muster rolling --reboot                      # without a command\n" +
			"  muster rolling --no-drain w-1 w-2 -- df -h / # disturbs no pods",
		SuggestFor: []string{"reboot", "restart", "exec"},
		RunE: func(cmd *cobra.Command, args []string) error {
			goal.Hosts, goal.Command = args, nil
			if n := cmd.ArgsLenAtDash(); n >= 0 {
				goal.Hosts, goal.Command = args[:n], args[n:]
			}
			if isReboot(goal.Command) {
				goal.Command, goal.Reboot = nil, cluster.RebootAlways
			}
			c, err := flags.open(s, true)
			if err != nil {
				return err
			}
			defer c.close()
			goal.Ignore, goal.Run = flags.ignore, c.begun.UTC().Format("20060102T150405Z")
			return c.rolling(cmd.Context(), goal, func(left []string) string { return again(cmd.Flags(), left, args[len(goal.Hosts):]) })
		},
	}
	flags.add(cmd)
	flags.addIgnore(cmd)
	addDrain(cmd, &goal.Drain)
	cmd.Flags().StringVar((*string)(&goal.Reboot), "reboot", "", "`when` to reboot a host afterwards: always, or if-required, which is where updates need it or that is not known")
	cmd.Flags().Lookup("reboot").NoOptDefVal = string(cluster.RebootAlways)
	cmd.Flags().BoolVar(&goal.NoDrain, "no-drain", false, "leave pods on their nodes, for a command that does not disturb them")
	return cmd
}

// isReboot reports whether a command is only a reboot: muster has to know that, to wait for the host.
func isReboot(command []string) bool {
	return slices.Contains([]string{"reboot", "systemctl reboot", "shutdown -r now"}, strings.Join(command, " "))
}

// again returns the command line with the same flags for other hosts.
func again(flags *pflag.FlagSet, hosts, command []string) string {
	words := []string{"muster", "rolling"}
	flags.Visit(func(f *pflag.Flag) {
		value := strings.Trim(f.Value.String(), "[]") // of a list
		if value == f.NoOptDefVal {
			words = append(words, "--"+f.Name)
		} else {
			words = append(words, "--"+f.Name+"="+quoted(value))
		}
	})
	words = append(words, hosts...)
	if len(command) > 0 {
		words = append(words, "--", quoted(command...))
	}
	return strings.Join(words, " ")
}

// quoted returns arguments as a shell reads them.
func quoted(argv ...string) string {
	text, err := remote.Quote(argv)
	if err != nil { // a NUL byte, which no argument has
		return strings.Join(argv, " ")
	}
	return text
}

// rolling runs a command on hosts in turn. again returns the command line for those that are left.
func (s *session) rolling(ctx context.Context, g cluster.Rolling, again func(left []string) string) error {
	if err := s.validate(g, g.Hosts, g.Ignore); err != nil {
		return untouched(err)
	}
	s.LeaveOut = cluster.AbsentOthers(g.Hosts...)
	have, err := s.observe(ctx, g.Hosts...)
	if err == nil {
		s.warnLeftOut(have)
		have, err = s.AssessDrains(ctx, have)
	}
	if err != nil {
		return untouched(err)
	}
	p, err := s.Plan(have, g)
	if err != nil {
		return untouched(s.explainUnfit(err))
	}
	s.warnRolling(have, g, p)
	out, err := newHostOutput(s.err, s.Inventory.Cluster, g)
	if err != nil {
		return untouched(err)
	}
	report, err := s.run(ctx, p, out.event)
	err = errors.Join(err, out.err)
	var left error
	if len(p.LeftOut) > 0 {
		left = &cluster.LeftOutError{Hosts: p.LeftOut, Next: "run `" + again(p.LeftOut) + "`"}
	}
	rollout := cluster.RolloutOf(report)
	if len(rollout.Left) > 0 {
		return errors.Join(err, left, &stoppedError{rollout, again(rollout.Left)})
	}
	if err != nil {
		return errors.Join(err, left)
	}
	fmt.Fprintf(s.out, "%s done, %d rebooted (%.0fs)\n", plural(len(rollout.Done), "host"), len(rollout.Rebooted), report.Took.Seconds())
	if out.dir != "" {
		fmt.Fprintf(s.out, "the output of each host is in %s\n", out.dir)
	}
	return left
}

// warnRolling prints what does not serve while hosts reboot.
func (s *session) warnRolling(have cluster.State, g cluster.Rolling, p plan.Plan) {
	const enough = 3 // members of etcd, to do without one
	for _, h := range s.Inventory.WithRole(inventory.Etcd) {
		reboots := slices.ContainsFunc(p.Tasks, func(t plan.Task) bool { return t.Host == h.Name && t.Part == all.RollingReboot })
		if reboots && len(s.Inventory.WithRole(inventory.Etcd)) < enough {
			text, _ := s.WhileOff(have, h.Name) // the plan has no such host with an error
			s.warn(text)
		}
	}
	if kept := g.KeptPods(s.Cluster, p); len(kept) > 0 {
		s.warn(fmt.Sprintf("no other node can take the pods of %s: they end with the reboot, and start again after it", cluster.ShortList(kept)))
	}
}

// stoppedError reports a rollout that has not reached all hosts.
type stoppedError struct {
	cluster.Rollout
	again string // the command line for the hosts that are left
}

func (e *stoppedError) Error() string {
	var text strings.Builder
	fmt.Fprintf(&text, "the rollout has stopped: %s done, %d left", plural(len(e.Done), "host"), len(e.Left))
	var cordoned []string
	for _, h := range e.Stopped {
		fmt.Fprintf(&text, "\n  %s: %s", h.Host, h.Reason)
		if h.Cordoned {
			cordoned = append(cordoned, h.Host)
			text.WriteString("; it takes no new pods")
		}
	}
	fmt.Fprintf(&text, "\n  next: correct the cause, and go on with the hosts that are left:\n    %s", e.again)
	if len(cordoned) > 0 {
		text.WriteString("\n  or return to service as it is:")
	}
	for _, name := range cordoned {
		fmt.Fprintf(&text, "\n    muster maintenance %s off", name)
	}
	return text.String()
}

// hostOutput prints the output of a command, and saves it in a file for each host.
type hostOutput struct {
	out io.Writer
	dir string // empty without a command
	err error  // the first one
}

func newHostOutput(out io.Writer, clusterName string, g cluster.Rolling) (*hostOutput, error) {
	if len(g.Command) == 0 {
		return &hostOutput{out: out}, nil
	}
	dir, err := stateDir("rolling", clusterName, g.Run)
	return &hostOutput{out: out, dir: dir}, err
}

// event takes the events of a run.
func (o *hostOutput) event(e plan.Event) {
	if e.Kind != plan.StepReported || e.Step.State != step.Waiting || e.Task.Part != all.RollingCommand || e.Step.Cause == "" {
		return
	}
	for line := range strings.Lines(e.Step.Cause) {
		fmt.Fprintf(o.out, "%s | %s\n", e.Task.Host, strings.TrimRight(line, "\r\n")) //nolint:errcheck // the file has it, too
	}
	o.err = cmp.Or(o.err, appendTo(filepath.Join(o.dir, e.Task.Host+".log"), e.Step.Cause))
}

func appendTo(path, text string) error {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("save the output of the command: %w", err)
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
