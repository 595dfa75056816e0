// SPDX-License-Identifier: Apache-2.0

// Package fleetcmd has the commands for several clusters.
package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/cmd/internal/cli/progress"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/inventoryfile"
)

// NewFleetCommand returns the command fleet.
func NewFleetCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "fleet", Short: "Check and change several clusters, in waves",
		Long: "Check and change several clusters at once.\n\n" +
			"Each PATH is an inventory file, a directory of inventory files, or a pattern such as 'clusters/*/muster.yaml'. The " +
			"default is the current directory or, if that directory has no inventory, $MUSTER_INVENTORY.\n\n" +
			"To label a cluster, add `labels: {site: berlin}` to its inventory file. `--selector site=berlin` then selects that cluster.",
	}
	console.AddGroup(cmd, console.Changing, newFleetApplyCommand(), newFleetExecCommand())
	console.AddGroup(cmd, console.Reading, newFleetStatusCommand(), newFleetCheckCommand(), newFleetPlanCommand(), newFleetDriftCommand(), newFleetCertsCommand(), newFleetVulnerabilitiesCommand())
	return cmd
}

// fleetFlags are those of all commands for several clusters.
type fleetFlags struct {
	files    []string
	bundle   string
	selector string
	skip     []string
	parallel int
	output   console.Format
}

func (f *fleetFlags) add(cmd *cobra.Command) {
	f.addChoice(cmd)
	console.AddOutput(cmd, &f.output)
}

// addChoice adds the flags that choose clusters and connect to them.
func (f *fleetFlags) addChoice(cmd *cobra.Command) {
	cmd.Flags().StringArrayVarP(&f.files, "file", "f", nil, "inventory to use, like a `PATH` argument")
	cmd.Flags().StringVarP(&f.selector, "selector", "l", "", "only clusters with these `labels`, written as for kubectl: site=berlin,tier!=edge")
	cmd.Flags().StringSliceVar(&f.skip, "skip", nil, "skip these `clusters`, given by name or by inventory file")
	cmd.Flags().IntVar(&f.parallel, "parallel", 8, "`number` of clusters at a time")
	session.AddConnection(cmd)
	cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "select" { // its former name
			return "selector"
		}
		return pflag.NormalizedName(name)
	})
}

// clusters reads the inventories of the fleet.
func (f *fleetFlags) clusters(paths []string) ([]fleet.Cluster, error) {
	selector, err := labels.Parse(f.selector)
	if err != nil {
		err = fmt.Errorf("--selector %s: %w", f.selector, err)
	}
	if f.parallel < 1 {
		err = errors.Join(err, errors.New("--parallel: at least one cluster at a time"))
	}
	if err != nil {
		return nil, err
	}
	list := fleet.List{Paths: slices.Concat(f.files, paths), Skip: f.skip, Selector: selector}
	if len(list.Paths) == 0 {
		list.Paths = []string{defaultPath()}
	}
	return list.Clusters()
}

// defaultPath returns the current directory, or $MUSTER_INVENTORY if that has no inventory.
func defaultPath() string {
	if file := os.Getenv(inventoryfile.Variable); file != "" {
		if _, err := (fleet.List{Paths: []string{"."}}).Clusters(); err != nil {
			return file
		}
	}
	return "."
}

// open returns a fleet whose progress is shown until that is closed.
func (f *fleetFlags) open(ctx context.Context, s console.Streams, clusters []fleet.Cluster, doing string, a session.Access) (fleet.Fleet, *progress.Fleet, error) {
	o, err := session.Options(ctx, s, f.bundle, a)
	if err != nil {
		return fleet.Fleet{}, nil, err
	}
	p := progress.NewFleet(ctx, s, doing, len(clusters))
	o.SSH.Ask, o.SSH.Logf = p.Asking(o.SSH.Ask), p.Logf
	return fleet.Fleet{Clusters: clusters, AtOnce: f.parallel, Options: o, Follow: p.Follow}, p, nil
}

// askAll is fleet.Ask for the clusters at some paths.
func askAll[T any](ctx context.Context, s console.Streams, f *fleetFlags, paths []string, doing string, a session.Access, ask func(context.Context, *cluster.Cluster) (*T, error)) ([]fleet.Answer[T], error) {
	clusters, err := f.clusters(paths)
	if err != nil {
		return nil, err
	}
	all, p, err := f.open(ctx, s, clusters, doing, a)
	if err != nil {
		return nil, err
	}
	defer p.Close()
	return fleet.Ask(ctx, all, ask), context.Cause(ctx)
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
func reportAll[T any](ctx context.Context, s console.Streams, f *fleetFlags, command string, all []fleet.Answer[T], text func(io.Writer, []fleet.Answer[T]) error, which string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	print := func(out io.Writer) error { return text(out, all) }
	if f.output.Structured() {
		print = func(out io.Writer) error { return printAnswers(out, f.output, command, all) }
	}
	return errors.Join(print(s.Out), fleetErrors(all, which))
}

// printAnswers prints the answers as JSON.
func printAnswers[T any](out io.Writer, output console.Format, command string, all []fleet.Answer[T]) error {
	doc := fleetJSON[T]{Schema: "muster/fleet-" + command + "/v1", Clusters: []fleetAnswerJSON[T]{}}
	for _, a := range all {
		one := fleetAnswerJSON[T]{Cluster: a.Name, File: a.File, Labels: labelsOf(a.Cluster), Result: a.Value}
		if a.Err != nil {
			one.ExitCode, one.Error = exit.Code(a.Err), a.Err.Error()
		}
		doc.Clusters = append(doc.Clusters, one)
	}
	return console.Encode(out, output, doc)
}

// labelsOf returns the labels of a cluster as an object, also if there are none.
func labelsOf(c fleet.Cluster) map[string]string {
	if c.Labels == nil {
		return map[string]string{}
	}
	return c.Labels
}
