// SPDX-License-Identifier: Apache-2.0

package console

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/internal/text/prose"
)

// Format is the value of --output.
type Format string

// Structured reports whether the output is for programs.
func (f Format) Structured() bool { return f == "json" || f == "yaml" }

// AddOutput adds the flag for the format of the output: text, json, yaml, or one of more.
func AddOutput(cmd *cobra.Command, output *Format, more ...string) {
	*output = "text"
	f := formatFlag{output, append([]string{"text", "json", "yaml"}, more...)}
	cmd.Flags().VarP(f, "output", "o", f.list(" or "))
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(f.all, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

type formatFlag struct {
	value *Format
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
	*f.value = Format(s)
	return nil
}

// PrintAs prints a report for programs if that is the format, and otherwise as text does it.
func PrintAs[T any](out io.Writer, f Format, report T, text func(io.Writer, T) error) error {
	if f.Structured() {
		return Encode(out, f, report)
	}
	return text(out, report)
}

// Encode prints a value as JSON, or as YAML with the same fields.
func Encode[T any](out io.Writer, f Format, v T) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if text = append(text, '\n'); err == nil && f == "yaml" {
		text, err = yaml.JSONToYAML(text)
	}
	if err == nil {
		_, err = out.Write(text)
	}
	return err
}

// NewTable is a plain table: columns by spaces, as kubectl prints them.
func NewTable(out io.Writer) table.Writer {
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

// PrintLines prints each text as lines of the usual width.
func PrintLines(out io.Writer, lines []string) error {
	for _, line := range lines {
		if _, err := io.WriteString(out, prose.Wrap("", line)); err != nil {
			return err
		}
	}
	return nil
}

// Titles of the groups in a help page.
const (
	Changing = "Commands that change the cluster:"
	Reading  = "Commands that only read or test:"
	Managing = "Groups with commands of both kinds:"
	Local    = "Commands for files on this computer:"
)

// AddGroup adds commands to a parent, under a title.
func AddGroup(parent *cobra.Command, title string, commands ...*cobra.Command) {
	parent.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, c := range commands {
		c.GroupID = title
		parent.AddCommand(c)
	}
}
