// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/e2e/released"
)

// A line of each file is a command of that release, and after a colon its flags as NAME,SHORTHAND,TYPE.
func TestReleasedCommandsAndFlagsExist(t *testing.T) {
	var commands []byte
	for _, commit := range released.Commits() {
		text, err := os.ReadFile("testdata/released/" + commit + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		commands = append(commands, text...)
	}
	root := newRootCommand(console.Streams{Out: io.Discard, Err: io.Discard})
	for line := range strings.Lines(string(commands)) {
		command, flags, _ := strings.Cut(line, ":")
		cmd, rest, err := root.Find(strings.Fields(command)[1:])
		if err != nil || len(rest) > 0 {
			t.Errorf("%s is missing", command)
			continue
		}
		for flag := range strings.FieldsSeq(flags) {
			want := strings.Split(flag, ",")
			if f := cmd.Flag(want[0]); f == nil || want[1] != "" && f.Shorthand != want[1] || f.Value.Type() != want[2] {
				t.Errorf("%s lacks the flag %s", command, flag)
			}
		}
	}
}

func TestReleasedExitCodes(t *testing.T) {
	got := []int{exit.OK, exit.Error, exit.Preflight, exit.Inventory, exit.Unreachable, exit.Step, exit.Partial, exit.Drift, exit.Stale, exit.Interrupted}
	if want := []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 130}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
