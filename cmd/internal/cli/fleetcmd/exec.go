// SPDX-License-Identifier: Apache-2.0

package fleetcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
)

// fleetExecOptions are those of `muster fleet exec`.
type fleetExecOptions struct {
	fleetFlags
	roles, hosts []string
	stdin        bool
	input        []byte
	command      []string
	set          *pflag.FlagSet
}

func newFleetExecCommand() *cobra.Command {
	var o fleetExecOptions
	cmd := &cobra.Command{
		Use: "exec [PATH...] -- COMMAND...", Short: "Run a command on the hosts of clusters",
		Long: "Run a command as root on all hosts of the clusters, or on selected hosts, in parallel. Each " +
			"output line starts with the names of the cluster and the host.\n\n" +
			"muster does not drain nodes or wait for a cluster to be healthy. For a command that disrupts pods, use `muster rolling` instead.\n\n" +
			"Other users on a host can see the command line. To pass a secret, use --stdin, which forwards muster's standard input to the command.\n\n" +
			"The exit code is 5 if the command fails on any host.",
		Example: "muster fleet exec clusters/ --role control-plane -- df -h /var/lib/etcd\n" +
			"muster fleet exec clusters/ --stdin -- sh -c 'cat > /etc/token' < token",
		SuggestFor: []string{"run", "ssh"},
		RunE:       console.RunE(o.run),
	}
	o.set = cmd.Flags()
	o.add(cmd)
	cmd.Flags().StringSliceVar(&o.roles, "role", nil, "only hosts with one of these `roles`: control-plane, etcd, worker")
	cmd.Flags().StringSliceVar(&o.hosts, "host", nil, "only `hosts` with one of these names")
	cmd.Flags().BoolVar(&o.stdin, "stdin", false, "pass the standard input to the command on each host")
	return cmd
}

func (o *fleetExecOptions) run(ctx context.Context, s console.Streams, args []string) error {
	dash := o.set.ArgsLenAtDash()
	if dash < 0 || dash == len(args) {
		return errors.New("there is no command: write it after --, as in `muster fleet exec clusters/ -- uptime`")
	}
	o.command = args[dash:]
	clusters, err := o.check(s, args[:dash])
	if err != nil {
		return err
	}
	return o.exec(ctx, s, clusters)
}

// maxInput is how much input the command may have, in bytes: all hosts get it from memory.
const maxInput = 16 << 20

// check returns the clusters, and reads the input.
func (o *fleetExecOptions) check(s console.Streams, paths []string) ([]fleet.Cluster, error) {
	clusters, err := o.clusters(paths)
	for _, role := range o.roles {
		if !slices.Contains([]inventory.Role{inventory.ControlPlane, inventory.Etcd, inventory.Worker}, inventory.Role(role)) {
			err = errors.Join(err, fmt.Errorf("--role: unknown role %q: want control-plane, etcd or worker", role))
		}
	}
	if err != nil {
		return nil, err
	}
	hosts := 0
	for _, c := range clusters {
		hosts += len(o.chosen(c))
	}
	broken := slices.ContainsFunc(clusters, func(c fleet.Cluster) bool { return c.Err != nil })
	if hosts == 0 && !broken {
		return nil, errors.New("no cluster has a host with these names and roles")
	}
	if o.stdin {
		if o.input, err = io.ReadAll(io.LimitReader(s.In, maxInput+1)); err != nil {
			return nil, fmt.Errorf("read the input of the command: %w", err)
		}
		if len(o.input) > maxInput {
			return nil, fmt.Errorf("the command's input is larger than %d MiB: copy it to the hosts in another way", maxInput>>20)
		}
	}
	return clusters, nil
}

// chosen returns the hosts of a cluster that the command is for.
func (o *fleetExecOptions) chosen(c fleet.Cluster) []string {
	var names []string
	for _, h := range c.Inventory.Hosts {
		role := len(o.roles) == 0 || slices.ContainsFunc(o.roles, func(role string) bool { return h.Has(inventory.Role(role)) })
		if role && (len(o.hosts) == 0 || slices.Contains(o.hosts, h.Name)) {
			names = append(names, h.Name)
		}
	}
	return names
}

// execJSON is what came of the command in a cluster.
type execJSON struct {
	Hosts []hostExecJSON `json:"hosts"`
}

type hostExecJSON struct {
	Host     string `json:"host"`
	ExitCode int    `json:"exitCode"` // of the command; -1 if it is not known
	Error    string `json:"error,omitempty"`
	Output   string `json:"output"` // its beginning, if there was much
	err      error
}

// exec runs the command, and prints its output.
func (o *fleetExecOptions) exec(ctx context.Context, s console.Streams, clusters []fleet.Cluster) error {
	// No view: it would be among the lines of the output.
	opened, p, err := o.open(ctx, console.Streams{Err: struct{ io.Writer }{s.Err}}, clusters, "exec", session.Reads)
	if err != nil {
		return err
	}
	opened.Options.Need = cluster.NeedNothing
	all := fleet.Ask(ctx, opened, func(ctx context.Context, c *cluster.Cluster) (*execJSON, error) { return o.execIn(ctx, s, c), nil })
	p.Close()
	if ctx.Err() != nil {
		return &exit.InterruptedError{Text: "the command may still run on hosts where it has not ended"}
	}
	var failed fleetErrorList
	for i, a := range all {
		if a.Value == nil {
			failed.add(a.Name, a.Err, a.Cluster.Err != nil)
			continue
		}
		for _, h := range a.Value.Hosts {
			if h.err != nil {
				failed.add(a.Name+"/"+h.Host, h.err, false)
				all[i].Err = errors.Join(all[i].Err, &cluster.HostError{Host: h.Host, Err: h.err})
			}
		}
	}
	if o.output.Structured() {
		return errors.Join(printAnswers(s.Out, o.output, "exec", all), failed.error())
	}
	return failed.error()
}

// execIn runs the command on hosts of one cluster.
func (o *fleetExecOptions) execIn(ctx context.Context, s console.Streams, one *cluster.Cluster) *execJSON {
	names := o.chosen(fleet.Cluster{Inventory: one.Inventory})
	result := &execJSON{Hosts: make([]hostExecJSON, len(names))}
	for i, name := range names {
		result.Hosts[i] = hostExecJSON{Host: name, ExitCode: -1}
	}
	fleet.Each(ctx, len(names), cluster.DefaultAtOnce, func(i int) {
		h := &result.Hosts[i]
		if o.output.Structured() {
			var kept beginning
			h.err = session.Inspect(one).Exec(ctx, h.Host, o.input, &kept, o.command...)
			h.Output = string(kept.text)
		} else {
			lines := &lineWriter{out: s.Out, prefix: one.Inventory.Cluster + "/" + h.Host + " | "}
			h.err = errors.Join(session.Inspect(one).Exec(ctx, h.Host, o.input, lines, o.command...), lines.flush())
		}
		var exit *remote.ExitError
		switch {
		case h.err == nil:
			h.ExitCode = 0
		case errors.As(h.err, &exit):
			h.ExitCode, h.err = exit.Code, &commandError{exit}
		}
		if h.err != nil {
			h.Error = h.err.Error()
		}
	})
	return result
}

// commandError is a command that has failed on a host.
type commandError struct{ exit *remote.ExitError }

func (e *commandError) Error() string {
	if e.exit.Signal != "" {
		return "the command was ended by signal " + e.exit.Signal
	}
	return fmt.Sprintf("the command has exit code %d", e.exit.Code)
}

// ExitCode is that of a failed step.
func (e *commandError) ExitCode() int { return exit.Step }

// lineWriter writes whole lines, each after a prefix: several write to the same output.
type lineWriter struct {
	out    io.Writer
	prefix string
	rest   []byte
}

// longestLine is how long a line may be, in bytes, until it is written in parts.
const longestLine = 64 << 10

func (w *lineWriter) Write(p []byte) (int, error) {
	w.rest = append(w.rest, p...)
	for {
		end := bytes.IndexByte(w.rest, '\n')
		if end < 0 && len(w.rest) < longestLine {
			return len(p), nil
		}
		line := w.rest
		if end >= 0 {
			line, w.rest = w.rest[:end], w.rest[end+1:]
		} else {
			w.rest = nil
		}
		if err := w.line(line); err != nil {
			return 0, err
		}
	}
}

// flush writes a last line that has no end.
func (w *lineWriter) flush() error {
	if len(w.rest) == 0 {
		return nil
	}
	return w.line(w.rest)
}

func (w *lineWriter) line(text []byte) error {
	_, err := io.WriteString(w.out, w.prefix+strings.TrimSuffix(string(text), "\r")+"\n")
	return err
}

// beginning keeps the beginning of what is written to it: all hosts together have to fit into memory.
type beginning struct{ text []byte }

func (b *beginning) Write(p []byte) (int, error) {
	const most = 256 << 10
	b.text = append(b.text, p[:min(len(p), most-len(b.text))]...)
	return len(p), nil
}
