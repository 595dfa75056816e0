// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/muster-project/muster/bundle"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/pool"
)

func newFleetCommand(s streams) *cobra.Command {
	cmd := &cobra.Command{
		Use: "fleet", Short: "Check and change several clusters, in waves",
		Long: "Commands for several clusters. PATH is an inventory file, a directory of them, or a pattern such as 'clusters/*/muster.yaml'; " +
			"there may be several, and without any it is the current directory.\n\n" +
			"`labels: {site: berlin}` in an inventory file labels the cluster, and `--select site=berlin` selects it.",
	}
	cmd.AddCommand(newFleetStatusCommand(s), newFleetCheckCommand(s), newFleetPlanCommand(s), newFleetDriftCommand(s), newFleetApplyCommand(s), newFleetCertsCommand(s),
		newFleetVulnerabilitiesCommand(s), newFleetExecCommand(s))
	return cmd
}

// fleetFlags are those of all commands for several clusters.
type fleetFlags struct {
	files    []string
	bundle   string
	selector string
	skip     []string
	parallel int
	output   string
}

func (f *fleetFlags) add(cmd *cobra.Command) {
	f.addChoice(cmd)
	addOutput(cmd, &f.output)
}

// addChoice adds the flags that choose clusters and connect to them.
func (f *fleetFlags) addChoice(cmd *cobra.Command) {
	cmd.Flags().StringArrayVarP(&f.files, "file", "f", nil, "the same as `PATH`")
	cmd.Flags().StringVarP(&f.selector, "select", "l", "", "only clusters with these `labels`, written as for kubectl: site=berlin,tier!=edge")
	cmd.Flags().StringSliceVar(&f.skip, "skip", nil, "leave out these `clusters`, by their names or files")
	cmd.Flags().IntVar(&f.parallel, "parallel", 8, "`number` of clusters at a time")
	addSudoPassword(cmd)
}

// clusters reads the inventories of the fleet.
func (f *fleetFlags) clusters(paths []string) ([]fleet.Cluster, error) {
	selector, err := labels.Parse(f.selector)
	if err != nil {
		err = fmt.Errorf("--select %s: %w", f.selector, err)
	}
	if f.parallel < 1 {
		err = errors.Join(err, errors.New("--parallel: at least one cluster at a time"))
	}
	if err != nil {
		return nil, err
	}
	list := fleet.List{Paths: slices.Concat(f.files, paths), Skip: f.skip, Selector: selector, Read: readStandalone}
	if len(list.Paths) == 0 {
		list.Paths = []string{"."}
	}
	return list.Clusters()
}

// open is clusterFlags.open for a cluster of the fleet.
func (f *fleetFlags) open(c fleet.Cluster, s streams, locked bool, p *fleetProgress) (*session, error) {
	flags := clusterFlags{file: c.File, bundle: f.bundle}
	return f.openWith(c, s, locked, p, flags.openBundle)
}

// openWith is open with the bundle that find returns.
func (f *fleetFlags) openWith(c fleet.Cluster, s streams, locked bool, p *fleetProgress, find func(inventory.Inventory, string) (*bundle.Bundle, error)) (*session, error) {
	flags := clusterFlags{file: c.File}
	one, err := flags.openRead(s, locked, "", c.Inventory, c.Source, find)
	if err != nil {
		return nil, err
	}
	one.Pool.AtOnce = max(pool.DefaultAtOnce/f.parallel, 1) // the limit is for all clusters
	one.Pool.SSH.Ask = p.asking(one.Pool.SSH.Ask)
	one.Pool.SSH.Logf = func(format string, args ...any) { p.line(c.Name + ": " + fmt.Sprintf(format, args...)) }
	return one, nil
}

// openGuest is clusterFlags.openGuest for a cluster of the fleet.
func (f *fleetFlags) openGuest(c fleet.Cluster, p *fleetProgress) (*session, error) {
	one, err := f.open(c, silent(), false, p)
	if err != nil {
		return nil, err
	}
	one.Pool.Guest = true
	if err := one.Validate(cluster.Converge{}); err != nil {
		one.close()
		return nil, err
	}
	return one, nil
}

// silent are the streams of a cluster whose results are reported together with those of others.
func silent() streams { return streams{strings.NewReader(""), io.Discard, io.Discard} }

// answer is what a command has found out of one cluster.
type answer[T any] struct {
	fleet.Cluster
	value *T // nil if that is nothing
	err   error
}

// askAll calls ask for several clusters at a time, and returns the answers in their order.
func askAll[T any](ctx context.Context, f *fleetFlags, clusters []fleet.Cluster, p *fleetProgress, ask func(context.Context, fleet.Cluster) (*T, error)) []answer[T] {
	defer p.close()
	all := make([]answer[T], len(clusters))
	for i, c := range clusters {
		all[i] = answer[T]{Cluster: c, err: c.Err}
	}
	fleet.Each(ctx, len(clusters), f.parallel, func(i int) {
		work := p.begin(clusters[i].Name)
		if all[i].err == nil {
			all[i].value, all[i].err = ask(ctx, clusters[i])
		}
		p.leave(work)
		p.ended(all[i].err == nil)
	})
	return all
}

// fleetJSON is what commands for several clusters print with -o json.
type fleetJSON[T any] struct {
	Schema   string               `json:"schema"` // muster/fleet-status/v1 and so on
	Clusters []fleetAnswerJSON[T] `json:"clusters"`
}

type fleetAnswerJSON[T any] struct {
	Cluster  string            `json:"cluster"`
	File     string            `json:"file"`
	Labels   map[string]string `json:"labels"`
	ExitCode int               `json:"exitCode"` // of the command for this cluster alone
	Error    string            `json:"error,omitempty"`
	Result   *T                `json:"result,omitempty"` // what the command for this cluster alone prints
}

// reportAll prints the answers, and returns the errors that are not part of that. which
// is that of fleetErrors.
func reportAll[T any](ctx context.Context, s streams, f *fleetFlags, command string, all []answer[T], text func(io.Writer, []answer[T]) error, which string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	print := func(out io.Writer) error { return text(out, all) }
	if f.output == "json" {
		print = func(out io.Writer) error { return printAnswers(out, command, all) }
	}
	return errors.Join(print(s.out), fleetErrors(all, which))
}

// printAnswers prints the answers as JSON.
func printAnswers[T any](out io.Writer, command string, all []answer[T]) error {
	doc := fleetJSON[T]{Schema: "muster/fleet-" + command + "/v1", Clusters: []fleetAnswerJSON[T]{}}
	for _, a := range all {
		one := fleetAnswerJSON[T]{Cluster: a.Name, File: a.File, Labels: labelsOf(a.Cluster), Result: a.value}
		if a.err != nil {
			one.ExitCode, one.Error = exitCode(a.err), a.err.Error()
		}
		doc.Clusters = append(doc.Clusters, one)
	}
	return printJSON(out, doc)
}

// labelsOf returns the labels of a cluster as an object, also if there are none.
func labelsOf(c fleet.Cluster) map[string]string {
	if c.Labels == nil {
		return map[string]string{}
	}
	return c.Labels
}
