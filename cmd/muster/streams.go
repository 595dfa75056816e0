// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/internal/screen"
)

// streams are what a command reads and writes. Results go to out, progress
// and warnings to err, so that `muster plan -o json | jq` stays clean.
type streams struct {
	in       io.Reader
	out, err io.Writer
}

// raw returns the streams as muster got them, for another program that needs
// the terminal itself.
func (s streams) raw() streams {
	return streams{s.in, unwrap(s.out), unwrap(s.err)}
}

func unwrap(w io.Writer) io.Writer {
	if s, ok := w.(*screen.Writer); ok {
		return s.Raw()
	}
	return w
}

// runE returns the function of a command that calls run with the command's streams.
func runE(run func(context.Context, streams, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return run(cmd.Context(), streams{in: cmd.InOrStdin(), out: cmd.OutOrStdout(), err: cmd.ErrOrStderr()}, args)
	}
}

// printFolded prints a text and a newline. On a terminal it breaks lines between words.
func printFolded(out io.Writer, text string) { fmt.Fprintln(out, prose.Fold(text, columnsOf(out))) }

// warn prints a warning, unless it is empty.
func (s streams) warn(text string) {
	if text != "" {
		printFolded(s.err, "warning: "+text)
	}
}

// columnsOf returns the width of a terminal, or 0 for other output.
func columnsOf(out io.Writer) int {
	if w, ok := out.(*screen.Writer); ok {
		return w.Columns()
	}
	return 0
}

// isTerminal reports whether a stream, as muster got it, is a terminal.
func isTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// resultf prints a sentence on standard output, folded on a terminal.
func (s streams) resultf(format string, args ...any) error {
	_, err := fmt.Fprintln(s.out, prose.Fold(fmt.Sprintf(format, args...), columnsOf(s.out)))
	return err
}

// notef prints a sentence on standard error, folded on a terminal.
func (s streams) notef(format string, args ...any) { printFolded(s.err, fmt.Sprintf(format, args...)) }

// printTimed prints a line of progress after the time since begun.
func printTimed(out io.Writer, begun time.Time, text string) {
	printFolded(out, fmt.Sprintf("%6.1fs  %s", time.Since(begun).Seconds(), text))
}
