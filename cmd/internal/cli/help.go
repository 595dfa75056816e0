// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/text/nearest"
	"github.com/muster-project/muster/internal/text/prose"
)

// finish gives a command and those below it what all have in common: folded help, examples, completion of hosts,
// and errors for wrong arguments.
func finish(c *cobra.Command) {
	var examples []string
	for _, sub := range c.Commands() {
		if first, _, _ := strings.Cut(sub.Example, "\n"); first != "" {
			examples = append(examples, first)
		}
		finish(sub)
	}
	if c.Example = cmp.Or(c.Example, strings.Join(examples[:min(len(examples), 3)], "\n")); c.Example != "" {
		c.Example = "  " + strings.ReplaceAll(c.Example, "\n", "\n  ")
	}
	paragraphs := strings.Split(c.Long, "\n\n")
	for i, p := range paragraphs {
		paragraphs[i] = prose.Paragraph(strings.ReplaceAll(p, "\n", " "))
	}
	c.Long = strings.Join(paragraphs, "\n\n")
	if takesHosts.MatchString(c.Use) && c.ValidArgsFunction == nil {
		c.ValidArgsFunction = session.CompleteHosts
	}
	if c.HasSubCommands() && !c.Runnable() { // cobra would print the help for an unknown command, and succeed
		c.Args = noSuchCommand
		c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}
	explainArguments(c)
}

var takesHosts = regexp.MustCompile(` \[?(HOST|FROM TO)`)

// suggestions returns the commands that a word may mean: similar ones of cmd, and those of that name elsewhere.
func suggestions(cmd *cobra.Command, word string) []string {
	cmd.SuggestionsMinimumDistance = 2
	all := cmd.SuggestionsFor(word)
	for level := cmd.Root().Commands(); len(all) == 0 && len(level) > 0; {
		var below []*cobra.Command
		for _, c := range level {
			if c.Hidden {
				continue
			}
			if below = append(below, c.Commands()...); c.Name() == word || slices.Contains(c.SuggestFor, word) || len(word) > 3 && nearest.One(word, []string{c.Name()}) != "" {
				all = append(all, "`"+c.CommandPath()+"`")
			}
		}
		level = below
	}
	return all
}

func noSuchCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var names []string
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			names = append(names, c.Name())
		}
	}
	hint := ""
	if near := suggestions(cmd, args[0]); len(near) > 0 {
		hint = fmt.Sprintf("did you mean %s? ", strings.Join(near, " or "))
	}
	return fmt.Errorf("%s has no %q; %sit has %s", cmd.CommandPath(), args[0], hint, strings.Join(names, ", "))
}

// explainArguments has commands say what they take. Cobra counts "arg(s)", and
// calls an argument that is too many an unknown command.
func explainArguments(c *cobra.Command) {
	if fits := c.Args; fits != nil && !c.HasSubCommands() {
		c.Args = func(cmd *cobra.Command, args []string) error {
			if fits(cmd, args) == nil {
				return nil
			}
			form := cmd.Parent().CommandPath() + " " + cmd.Use
			switch {
			case len(args) < len(strings.Fields(cmd.Use))-1:
				return fmt.Errorf("`%s` is incomplete; write `%s`", strings.Join(append([]string{cmd.CommandPath()}, args...), " "), form)
			case inventoryfile.IsName(args[0]) && cmd.Flags().Lookup("file") != nil:
				return fmt.Errorf("%s takes no %q: an inventory file is named with -f %s", cmd.CommandPath(), args[0], args[0])
			}
			return fmt.Errorf("%s takes no %q: the command is `%s`", cmd.CommandPath(), args[len(args)-1], form)
		}
	}
}
