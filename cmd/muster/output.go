// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/internal/prose"
)

// format is the value of --output.
type format string

// structured reports whether the output is for programs.
func (f format) structured() bool { return f == "json" || f == "yaml" }

// addOutput adds the flag for the format of the output: text, json, yaml, or one of more.
func addOutput(cmd *cobra.Command, output *format, more ...string) {
	*output = "text"
	f := formatFlag{output, append([]string{"text", "json", "yaml"}, more...)}
	cmd.Flags().VarP(f, "output", "o", f.list(" or "))
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(f.all, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

type formatFlag struct {
	value *format
	all   []string
}

func (f formatFlag) list(last string) string {
	end := len(f.all) - 1
	return strings.Join(f.all[:end], ", ") + last + f.all[end]
}

func (f formatFlag) String() string { return string(*f.value) }
func (f formatFlag) Type() string   { return "format" }

func (f formatFlag) Set(s string) error {
	if !slices.Contains(f.all, s) {
		return errors.New("there are " + f.list(" and "))
	}
	*f.value = format(s)
	return nil
}

// printAs prints a report for programs if that is the format, and otherwise as text does it.
func printAs[T any](out io.Writer, f format, report T, text func(io.Writer, T) error) error {
	if f.structured() {
		return encode(out, f, report)
	}
	return text(out, report)
}

// encode prints a value as JSON, or as YAML with the same fields.
func encode[T any](out io.Writer, f format, v T) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if text = append(text, '\n'); err == nil && f == "yaml" {
		text, err = yaml.JSONToYAML(text)
	}
	if err == nil {
		_, err = out.Write(text)
	}
	return err
}

// newTable is a plain table: columns by spaces, as kubectl prints them.
func newTable(out io.Writer) table.Writer {
	t := table.NewWriter()
	t.SetOutputMirror(out)
	t.SuppressTrailingSpaces()
	style := table.StyleDefault
	style.Options = table.OptionsNoBordersAndSeparators
	style.Box.PaddingLeft = ""
	style.Box.PaddingRight = "   "
	t.SetStyle(style)
	return t
}

// printLines prints each text as lines of the usual width.
func printLines(out io.Writer, lines []string) error {
	for _, line := range lines {
		if _, err := io.WriteString(out, prose.Wrap("", line)); err != nil {
			return err
		}
	}
	return nil
}

// Titles of the groups in a help page.
const (
	changing = "Commands that change the cluster:"
	reading  = "Commands that only read or test:"
	managing = "Groups with commands of both kinds:"
	local    = "Commands for files on this computer:"
)

// addGroup adds commands to a parent, under a title.
func addGroup(parent *cobra.Command, title string, commands ...*cobra.Command) {
	parent.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, c := range commands {
		c.GroupID = title
		parent.AddCommand(c)
	}
}
