// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-project/muster/internal/golden"
	"github.com/muster-project/muster/phases/all"
)

// What commands say of themselves fits as well.
func TestHelpFits(t *testing.T) {
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		var out bytes.Buffer
		c.SetOut(&out)
		if err := c.Help(); err != nil {
			t.Fatal(err)
		}
		fits(t, out.String())
		// pflag takes a quoted part of the help text as the name of the flag's value.
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if value, _ := pflag.UnquoteUsage(f); strings.Contains(value, " ") {
				t.Errorf("%s --%s: the help calls its value %q", c.CommandPath(), f.Name, value)
			}
		})
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(newRootCommand(streams{nil, io.Discard, io.Discard}))
}

// The phases of the command line are those of the one list, in its order.
func TestPhaseCommands(t *testing.T) {
	commands := newPhaseCommand().Commands()
	byName := map[string]bool{}
	for _, c := range commands {
		byName[c.Name()] = true
	}
	for _, p := range all.Phases() {
		if !byName[p.Name()] {
			t.Errorf("muster phase has no %s", p.Name())
		}
	}
	if len(commands) != len(all.Phases()) {
		t.Errorf("muster phase has %d commands for %d phases", len(commands), len(all.Phases()))
	}
}

// Whatever a command prints, a terminal shows it and does not obey it.
func TestOutputIsPlain(t *testing.T) {
	var out, errOut strings.Builder
	code := run(t.Context(), []string{"plan", "-f", "no\x1b]0;title\a\x1b[2Jfile"}, streams{nil, &out, &errOut})
	if got := out.String() + errOut.String(); code != exitError || !strings.Contains(got, `no\u001b]0;title\u0007\u001b[2Jfile`) || strings.ContainsAny(got, "\x1b\a") {
		t.Errorf("exit code %d: %q", code, got)
	}
}

func TestFirstHelpPageIsShort(t *testing.T) {
	var out bytes.Buffer
	run(t.Context(), []string{"--help"}, streams{out: &out, err: &out})
	golden.Equal(t, "help.golden", out.Bytes())
	if n := len(regexp.MustCompile(`(?m)^  [a-z-]+ +[A-Z]`).FindAll(out.Bytes(), -1)); n == 0 || n > 24 {
		t.Errorf("it has %d commands", n)
	}
}

func TestExamplesAreValid(t *testing.T) {
	call := regexp.MustCompile(`(?m)^  muster ([^\n#&<>|]*)`)
	for todo := newRootCommand(streams{}).Commands(); len(todo) > 0; todo = slices.Concat(todo[1:], todo[0].Commands()) {
		examples := call.FindAllStringSubmatch(todo[0].Example, -1)
		if len(examples) == 0 && !todo[0].Hidden {
			t.Errorf("%s has no example", todo[0].CommandPath())
		}
		for _, example := range examples {
			c, rest, err := newRootCommand(streams{}).Find(strings.Fields(example[1]))
			if err := errors.Join(err, c.ParseFlags(rest), c.ValidateArgs(c.Flags().Args())); err != nil || c.Hidden {
				t.Errorf("muster %s: hidden, or %v", example[1], err)
			}
		}
	}
}
