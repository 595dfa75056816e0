// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"context"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-project/muster/cmd/internal/cli/clitest"
	"github.com/muster-project/muster/cmd/internal/cli/clustercmd"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/internal/testutil/golden"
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
		clitest.Fits(t, out.String())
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
	walk(newRootCommand(console.Streams{Out: io.Discard, Err: io.Discard}))
}

// The phases of the command line are those of the one list, in its order.
func TestPhaseCommands(t *testing.T) {
	commands := clustercmd.NewPhaseCommand().Commands()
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
	code := run(t.Context(), []string{"plan", "-f", "no\x1b]0;title\a\x1b[2Jfile"}, console.Streams{Out: &out, Err: &errOut})
	if got := out.String() + errOut.String(); code != exit.Error || !strings.Contains(got, `no\u001b]0;title\u0007\u001b[2Jfile`) || strings.ContainsAny(got, "\x1b\a") {
		t.Errorf("exit code %d: %q", code, got)
	}
}

func TestFirstHelpPageIsShort(t *testing.T) {
	var out bytes.Buffer
	run(t.Context(), []string{"--help"}, console.Streams{Out: &out, Err: &out})
	golden.Equal(t, "help.golden", out.Bytes())
	if n := len(regexp.MustCompile(`(?m)^  [a-z-]+ +[A-Z]`).FindAll(out.Bytes(), -1)); n == 0 || n > 32 {
		t.Errorf("it has %d commands", n)
	}
}

func TestExamplesAreValid(t *testing.T) {
	call := regexp.MustCompile(`(?m)^  muster ([^\n#&<>|]*)`)
	for todo := newRootCommand(console.Streams{}).Commands(); len(todo) > 0; todo = slices.Concat(todo[1:], todo[0].Commands()) {
		examples := call.FindAllStringSubmatch(todo[0].Example, -1)
		if len(examples) == 0 && !todo[0].Hidden {
			t.Errorf("%s has no example", todo[0].CommandPath())
		}
		for _, example := range examples {
			c, rest, err := newRootCommand(console.Streams{}).Find(strings.Fields(example[1]))
			if err := errors.Join(err, c.ParseFlags(rest), c.ValidateArgs(c.Flags().Args())); err != nil || c.Hidden {
				t.Errorf("muster %s: hidden, or %v", example[1], err)
			}
		}
	}
}

func TestInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out, errOut strings.Builder
	code := run(ctx, []string{"init", "-f", "nowhere"}, console.Streams{In: strings.NewReader(""), Out: &out, Err: &errOut})
	if code != exit.Interrupted || out.String() != "" || !strings.Contains(errOut.String(), "the same command resumes") {
		t.Errorf("exit code %d, %q, %q", code, out.String(), errOut.String())
	}
}
