// SPDX-License-Identifier: Apache-2.0

package clustercmd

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
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/cmdline"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/system/userdir"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/plan"
)

type rollingOptions struct {
	session.Flags
	goal cluster.Rolling
	set  *pflag.FlagSet
}

// NewRollingCommand returns the command rolling.
func NewRollingCommand() *cobra.Command {
	var o rollingOptions
	cmd := &cobra.Command{
		Use:   "rolling [HOST...] [-- COMMAND...]",
		Short: "Run a command on all hosts in turn, reboot them, or both",
		Long: "Run a command as root on all hosts, or on the named hosts, and reboot them if --reboot is set. Control " +
			"planes go first, one at a time. Workers follow, a tenth of them at a time.\n\n" +
			"Before a host's turn, muster drains it while respecting PodDisruptionBudgets, and moves etcd leadership to " +
			"another host. muster moves on when the host is healthy again and the workloads have as many ready pods as before.\n\n" +
			"muster first names each workload that will be down. If pods cannot start on another node, it asks you to confirm on a terminal.\n\n" +
			"If a host fails, muster starts on no further hosts. The failed host stays cordoned, and muster " +
			"prints the commands to resume the run or to return the host to service.\n\n" +
			"COMMAND gets no standard input. Its output is printed, and saved on this computer.",
		Example: "muster rolling --reboot\n" +
			"muster rolling --reboot=if-required -- apt-get -y dist-upgrade\n" +
			"muster rolling --no-drain w-1 w-2 -- df -h /",
		SuggestFor: []string{"reboot", "restart", "exec"},
		RunE:       o.RunE(session.Changes, o.run),
	}
	o.set = cmd.Flags()
	o.Add(cmd)
	session.AddIgnore(cmd, &o.Ignore)
	o.AddConsent(cmd)
	session.AddDrain(cmd, &o.goal.Drain)
	cmd.Flags().StringVar((*string)(&o.goal.Reboot), "reboot", "", "`when` to reboot a host afterwards: always, or if-required (if updates need a reboot, or muster cannot find out)")
	cmd.Flags().Lookup("reboot").NoOptDefVal = string(cluster.RebootAlways)
	cmd.Flags().BoolVar(&o.goal.NoDrain, "no-drain", false, "do not drain the nodes; use this for a command that does not disrupt pods")
	return cmd
}

func (o *rollingOptions) run(ctx context.Context, c *session.Session, args []string) error {
	g := o.goal
	g.Hosts, g.Ignore, g.Run = args, o.Ignore, time.Now().UTC().Format("20060102T150405Z")
	if n := o.set.ArgsLenAtDash(); n >= 0 {
		g.Hosts, g.Command = args[:n], args[n:]
	}
	command := g.Command
	if isReboot(command) {
		g.Command, g.Reboot = nil, cluster.RebootAlways
	}
	out, err := newHostOutput(c.Err, c.Inventory.Cluster, g)
	if err != nil {
		return err
	}
	c.OnTask = out.event
	r, err := c.Roll(ctx, g)
	if left, ok := errors.AsType[*cluster.LeftOutError](err); ok {
		left.Next = "run `" + again(o.set, left.Hosts, command) + "`"
	}
	switch rollout := cluster.RolloutOf(r.Report); {
	case len(rollout.Left) > 0:
		err = errors.Join(err, stopped(rollout, again(o.set, rollout.Left, command)))
	case r.Done:
		c.Say("%s done, %d rebooted (%.0fs)", prose.Plural(len(rollout.Done), "host"), len(rollout.Rebooted), r.Report.Took.Seconds())
		if out.dir != "" {
			c.Say("the output of each host is in %s", out.dir)
		}
	default:
		os.Remove(out.dir) // if it is empty
		err = c.ReportLoss(r, nil, err)
	}
	return errors.Join(out.err, err)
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
			words = append(words, "--"+f.Name+"="+cmdline.Quote(value))
		}
	})
	words = append(words, hosts...)
	if len(command) > 0 {
		words = append(words, "--", cmdline.Quote(command...))
	}
	return strings.Join(words, " ")
}

// stopped describes a rollout that has not reached all hosts. again is the command line for those that are left.
func stopped(e cluster.Rollout, again string) error {
	var text strings.Builder
	fmt.Fprintf(&text, "the rollout has stopped: %s done, %d left", prose.Plural(len(e.Done), "host"), len(e.Left))
	var cordoned []string
	for _, h := range e.Stopped {
		fmt.Fprintf(&text, "\n  %s: %s", h.Host, h.Reason)
		if h.Cordoned {
			cordoned = append(cordoned, h.Host)
			text.WriteString("; it takes no new pods")
		}
	}
	fmt.Fprintf(&text, "\n  next: correct the cause, and continue with the remaining hosts:\n    %s", again)
	if len(cordoned) > 0 {
		text.WriteString("\n  or return to service as it is:")
	}
	for _, name := range cordoned {
		fmt.Fprintf(&text, "\n    muster maintenance %s off", name)
	}
	return &exit.InterruptedError{Text: text.String()}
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
	dir, err := userdir.CreateState("rolling", clusterName, g.Run)
	return &hostOutput{out: out, dir: dir}, err
}

// event takes the events of a run.
func (o *hostOutput) event(e plan.Event) {
	if e.Kind != plan.StepReported || e.Step.State != step.Waiting || e.Task.Kind != plan.Command || e.Step.Cause == "" {
		return
	}
	for line := range strings.Lines(e.Step.Cause) {
		fmt.Fprintf(o.out, "%s | %s\n", e.Task.Host, strings.TrimRight(line, "\r\n"))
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
