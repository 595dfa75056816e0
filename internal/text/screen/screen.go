// SPDX-License-Identifier: Apache-2.0

// Package screen writes to a person's terminal: text whose control characters are
// escaped, and below it a few lines that are updated in place.
//
// The terminal keeps its mode: nothing is read from it, the cursor stays visible,
// and a program that is killed leaves nothing to repair.
package screen

import (
	"io"
	"os"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/term"
)

// Writer writes plain text to a file, a pipe or a terminal.
type Writer struct {
	out      io.Writer
	terminal terminal // nil if the output is no terminal

	mu    sync.Mutex
	rest  string   // incomplete sequence at the end of the last write
	view  View     // nil if none is shown
	drawn []string // its lines on the terminal
}

// New returns a Writer to out.
func New(out io.Writer) *Writer {
	w := &Writer{out: out}
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		w.terminal = tty(f.Fd())
	}
	return w
}

// Raw returns the output of w, for a program that needs the terminal itself.
func (w *Writer) Raw() io.Writer { return w.out }

// Columns returns the width of the terminal, or 0 if the output is none.
func (w *Writer) Columns() int {
	if w.terminal == nil {
		return 0
	}
	width, _ := w.terminal.size()
	return width
}

// CanView reports whether the output is a terminal that can update lines in
// place.
func (w *Writer) CanView() bool {
	kind := os.Getenv("TERM")
	ci := os.Getenv("CI")
	return w.terminal != nil && kind != "" && kind != "dumb" && (ci == "" || ci == "false")
}

// Write writes text above the view.
func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.rest + string(p)
	whole := len(s) - unfinished(s)
	s, w.rest = s[:whole], s[whole:]
	return len(p), w.put(Plain(s))
}

// unfinished returns how many bytes at the end of s are an incomplete sequence.
func unfinished(s string) int {
	if strings.HasSuffix(s, "\r") {
		return 1
	}
	for n := 1; n < utf8.UTFMax && n <= len(s); n++ {
		if tail := s[len(s)-n:]; utf8.RuneStart(tail[0]) {
			if utf8.FullRuneInString(tail) {
				return 0
			}
			return n
		}
	}
	return 0
}

// Flush writes the incomplete sequence that Write has kept back. Call it when
// nothing follows.
func (w *Writer) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.rest
	w.rest = ""
	return w.put(Plain(s))
}

func (w *Writer) put(s string) error {
	if s == "" {
		return nil
	}
	if w.view == nil {
		_, err := io.WriteString(w.out, s)
		return err
	}
	if !strings.HasSuffix(s, "\n") {
		s += "\n"
	}
	return w.draw(s)
}
