// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/text/mask"
)

// invocation is how a command was called. Its zero value is its key in a context.
type invocation struct {
	line    string
	verbose bool
}

func invocationOf(ctx context.Context) invocation {
	i, _ := ctx.Value(invocation{}).(invocation)
	return i
}

// NoteCommand adds the command line to the command's context, for the records of runs. It leaves out what may
// be secret: the values of flags, and all that follows "--".
func NoteCommand(cmd *cobra.Command, args []string) {
	var rest []string
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		args, rest = args[:dash], []string{"-- ..."}
	}
	const most = 10
	if len(args) > most {
		args = append(args[:most:most], "...")
	}
	words := append([]string{cmd.CommandPath()}, args...)
	cmd.Flags().Visit(func(f *pflag.Flag) {
		switch {
		case slices.Contains([]string{"file", "bundle", "output", "verbose"}, f.Name):
		case f.Value.Type() == "bool" && f.Value.String() == "true":
			words = append(words, "--"+f.Name)
		default:
			words = append(words, "--"+f.Name+"=...")
		}
	})
	verbose, _ := cmd.Flags().GetBool("verbose") // false without the flag
	cmd.SetContext(context.WithValue(cmd.Context(), invocation{}, invocation{mask.Text(strings.Join(append(words, rest...), " ")), verbose}))
}

// CompleteHosts completes the names of the hosts in the inventory.
func CompleteHosts(cmd *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	inv, _, _ := inventoryfile.ReadInstalled(cmd.Flag("file").Value.String()) // without a file there are no names
	for _, h := range inv.Hosts {
		if !slices.Contains(args, h.Name) {
			names = append(names, h.Name)
		}
	}
	if strings.Contains(cmd.Use, "FILE") {
		return names, cobra.ShellCompDirectiveDefault
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
