// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/topics"
)

func newHelpCommand() *cobra.Command {
	return &cobra.Command{
		Use: "help [COMMAND | TOPIC [SECTION]]", Short: "Show the help of a command, or a page of the manual", GroupID: console.Local,
		Example: "  muster help topics\n  muster help emergencies quorum\n  muster help uninstall",
		RunE:    runHelp, ValidArgsFunction: completeHelp,
	}
}

func manualOf(root *cobra.Command) topics.Manual {
	var commands []string
	for _, c := range root.Commands() {
		commands = append(append(commands, c.Name()), c.Aliases...)
	}
	return topics.New(commands)
}

func runHelp(help *cobra.Command, args []string) error {
	manual := manualOf(help.Root())
	c, rest, err := help.Root().Find(args)
	if err != nil || len(args) > 0 && !c.HasParent() {
		return showManual(help.OutOrStdout(), manual, args)
	}
	c.InitDefaultHelpFlag()
	c.InitDefaultVersionFlag()
	err = c.Help()
	if guide := c.Name() + "-guide"; c.Parent() == c.Root() && manual.Has(guide) {
		c.Printf("\nThe manual has more: `muster help %s`.\n", guide)
	}
	if len(rest) > 0 { // words after the name of a command
		c.Print("\n", manual.Matches(strings.Join(args, " ")))
	}
	return err
}

// showManual prints the page or section that the words name. Words that name no topic are a search.
func showManual(out io.Writer, manual topics.Manual, words []string) error {
	text, err := manual.Text(words[0], strings.Join(words[1:], " "))
	if err != nil {
		text = manual.Matches(strings.Join(words, " "))
		if text == "" {
			return err
		}
		if manual.Has(strings.ToLower(words[0])) { // the topic has no such section
			return fmt.Errorf("%w\n%s", err, strings.TrimSpace(text))
		}
	}
	_, err = io.WriteString(out, text)
	return err
}

func completeHelp(help *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	var names []string
	if len(args) == 0 {
		names = manualOf(help.Root()).Names()
	}
	if c, rest, err := help.Root().Find(args); err == nil && len(rest) == 0 {
		for _, sub := range c.Commands() {
			if sub.IsAvailableCommand() {
				names = append(names, sub.Name())
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, begun) }), cobra.ShellCompDirectiveNoFileComp
}
