// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Cmd is a command to run. It can be compared and printed.
type Cmd struct {
	Argv    []string // the program and its arguments, unquoted
	Name    string   // what messages call the command; Argv if empty
	Stdin   []byte   // input of the command
	Secrets []string // texts in Argv, Stdin or the output that must not be printed
	// Terminal is the size of a pseudo-terminal for the command, which then has its standard error, too.
	// Zero is none.
	Terminal Size
}

// Size is that of a terminal, in characters.
type Size struct{ Columns, Rows int }

// Terminal is a command that runs on a pseudo-terminal.
type Terminal interface {
	// Read returns what the command prints, Write types, and Close hangs up.
	io.ReadWriteCloser
	Resize(Size) error
	// Wait waits for the command's end. It returns nil, an *ExitError, or why the result is unknown.
	Wait() error
}

// String returns the command's name, or its command line with the secrets masked.
func (c Cmd) String() string {
	if c.Name != "" {
		return c.Name
	}
	argv := make([]string, len(c.Argv))
	for i, arg := range c.Argv {
		argv[i] = quote(c.Mask(arg))
	}
	return strings.Join(argv, " ")
}

// mask replaces a secret.
const mask = "***"

// Mask replaces the command's secrets in a text for people. What is sent to the
// machine is never masked.
func (c Cmd) Mask(text string) string {
	secrets := slices.Clone(c.Secrets)
	// The longest first, because one secret may contain another.
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	for _, s := range secrets {
		if s == "" {
			continue
		}
		text = strings.ReplaceAll(text, s, mask)
		if q := quote(s); q != s { // as a shell prints it in its messages
			text = strings.ReplaceAll(text, q, mask)
		}
	}
	return text
}

// Result is the output of a command.
type Result struct {
	Stdout []byte
	Stderr []byte // only its end if there was much
}

// ExitError reports a command that ran and did not exit with code 0. A command
// that could not be run has another error.
type ExitError struct {
	Cmd    string // masked command line
	Code   int    // exit code; -1 when a signal ended it
	Signal string // name of that signal without SIG
	Stderr string // masked end of its standard error
}

func (e *ExitError) Error() string {
	end := fmt.Sprintf("exit code %d", e.Code)
	if e.Signal != "" {
		end = "signal " + e.Signal
	}
	if e.Stderr == "" {
		return fmt.Sprintf("%s: %s", e.Cmd, end)
	}
	return fmt.Sprintf("%s: %s: %s", e.Cmd, end, strings.TrimSpace(e.Stderr))
}
