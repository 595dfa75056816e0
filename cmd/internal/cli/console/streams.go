// SPDX-License-Identifier: Apache-2.0

// Package console has the streams of a command, its questions, formats and signals.
package console

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/text/screen"
)

// Streams are what a command reads and writes. Results go to out, progress
// and warnings to err, so that `muster plan -o json | jq` stays clean.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// Raw returns the streams as muster got them, for another program that needs
// the terminal itself.
func (s Streams) Raw() Streams {
	return Streams{s.In, unwrap(s.Out), unwrap(s.Err)}
}

func unwrap(w io.Writer) io.Writer {
	if s, ok := w.(*screen.Writer); ok {
		return s.Raw()
	}
	return w
}

// RunE returns the function of a command that calls run with the command's streams.
func RunE(run func(context.Context, Streams, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return run(cmd.Context(), Streams{In: cmd.InOrStdin(), Out: cmd.OutOrStdout(), Err: cmd.ErrOrStderr()}, args)
	}
}

// PrintFolded prints a text and a newline. On a terminal it breaks lines between words.
func PrintFolded(out io.Writer, text string) { fmt.Fprintln(out, prose.Fold(text, Columns(out))) }

// Warn prints a warning, unless it is empty.
func (s Streams) Warn(text string) {
	if text != "" {
		PrintFolded(s.Err, "warning: "+text)
	}
}

// Columns returns the width of a terminal, or 0 for other output.
func Columns(out io.Writer) int {
	if w, ok := out.(*screen.Writer); ok {
		return w.Columns()
	}
	return 0
}

// IsTerminal reports whether a stream, as muster got it, is a terminal.
func IsTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Resultf prints a sentence on standard output, folded on a terminal.
func (s Streams) Resultf(format string, args ...any) error {
	_, err := fmt.Fprintln(s.Out, prose.Fold(fmt.Sprintf(format, args...), Columns(s.Out)))
	return err
}

// Notef prints a sentence on standard error, folded on a terminal.
func (s Streams) Notef(format string, args ...any) { PrintFolded(s.Err, fmt.Sprintf(format, args...)) }

// PrintTimed prints a line of progress after the time since begun.
func PrintTimed(out io.Writer, begun time.Time, text string) {
	PrintFolded(out, fmt.Sprintf("%6.1fs  %s", time.Since(begun).Seconds(), text))
}
