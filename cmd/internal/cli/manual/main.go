// SPDX-License-Identifier: Apache-2.0

// Command manual writes the man pages and the completion scripts of muster into a directory.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"github.com/muster-project/muster/cmd/internal/cli"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "manual:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: manual DIRECTORY")
	}
	root, dir := cli.Commands(), args[0]
	root.DisableAutoGenTag = true
	escape(root)
	return errors.Join(
		doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "muster", Manual: "muster Manual"}, dir),
		root.GenBashCompletionFileV2(filepath.Join(dir, "muster.bash"), true),
		root.GenZshCompletionFile(filepath.Join(dir, "muster.zsh")),
		root.GenFishCompletionFile(filepath.Join(dir, "muster.fish"), true),
	)
}

// escape keeps the help from being read as Markdown, except for its code spans.
func escape(c *cobra.Command) {
	plain := func(text string) string {
		parts := strings.Split(text, "`")
		for i := 0; i < len(parts); i += 2 {
			parts[i] = strings.NewReplacer("*", `\*`, "_", `\_`, "<", `\<`).Replace(parts[i])
		}
		return strings.Join(parts, "`")
	}
	c.Long = plain(c.Long)
	c.LocalFlags().VisitAll(func(f *pflag.Flag) { f.Usage = plain(f.Usage) })
	for _, sub := range c.Commands() {
		escape(sub)
	}
}
