// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/muster-project/muster/cmd/internal/cli/exit"
)

// A line of the file is a command in the reference of commit 2e888a9e, and after a colon its flags. Those with a value end with =.
func TestReleasedCommandsAndFlagsExist(t *testing.T) {
	commands, err := os.ReadFile("testdata/released/commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	root := Commands()
	for line := range strings.Lines(string(commands)) {
		command, flags, _ := strings.Cut(line, ":")
		cmd, rest, err := root.Find(strings.Fields(command)[1:])
		if err != nil || len(rest) > 0 {
			t.Errorf("%s is missing", command)
			continue
		}
		cmd.Flags().AddFlagSet(cmd.InheritedFlags())
		for flag := range strings.FieldsSeq(flags) {
			name, takesValue := strings.CutSuffix(strings.TrimLeft(flag, "-"), "=")
			f := cmd.Flag(name)
			if len(name) == 1 {
				f = cmd.Flags().ShorthandLookup(name)
			}
			if f == nil || takesValue != (f.Value.Type() != "bool") {
				t.Errorf("%s lacks the flag %s", command, flag)
			}
		}
	}
}

// releasedOutput has what commit 2e888a9e has printed as JSON in the scripts. Each file is named SCRIPT: COMMAND, and is
// the output of the first such command in that script.
var releasedOutput = sync.OnceValues(func() (*txtar.Archive, error) { return txtar.ParseFile("testdata/released/output.txtar") })

// comparedKey is the key of the names of the samples that a script has compared, among its values.
type comparedKey struct{}

// keepsReleasedFields fails a script if the output of its last command lacks a field that the release has printed for it.
func keepsReleasedFields(ts *testscript.TestScript, command []string) {
	samples, err := releasedOutput()
	ts.Check(err)
	name := ts.Name() + ": " + strings.Join(command, " ")
	i := slices.IndexFunc(samples.Files, func(f txtar.File) bool { return f.Name == name })
	compared := ts.Value(comparedKey{}).(map[string]bool)
	if i < 0 || compared[name] {
		return
	}
	compared[name] = true
	var then, now any
	ts.Check(errors.Join(json.Unmarshal(samples.Files[i].Data, &then), json.Unmarshal([]byte(ts.ReadFile("stdout")), &now)))
	have := jsonFields("", now)
	for _, field := range jsonFields("", then) {
		if !slices.Contains(have, field) {
			ts.Fatalf("the output lacks the released field %s", field)
		}
	}
}

// jsonFields returns the path and the type of each value in a document.
func jsonFields(path string, value any) []string {
	all := []string{fmt.Sprintf("%s (%T)", path, value)}
	switch value := value.(type) {
	case nil:
		return nil
	case []any:
		for _, element := range value {
			all = append(all, jsonFields(path+"[]", element)...)
		}
	case map[string]any:
		for key, element := range value {
			all = append(all, jsonFields(path+"."+key, element)...)
		}
	}
	return all
}

func TestScriptsRunTheCommandsOfAllReleasedOutput(t *testing.T) {
	samples, err := releasedOutput()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range samples.Files {
		name, command, _ := strings.Cut(f.Name, ": ")
		script, err := os.ReadFile("testdata/script/" + name + ".txtar")
		if err != nil || !regexp.MustCompile(`(?m)^exits \d+ `+regexp.QuoteMeta(command)+`$`).Match(script) {
			t.Errorf("script %s does not run %q: %v", name, command, err)
		}
	}
}

func TestReleasedExitCodes(t *testing.T) {
	got := []int{exit.OK, exit.Error, exit.Preflight, exit.Inventory, exit.Unreachable, exit.Step, exit.Partial, exit.Drift, exit.Stale, exit.Interrupted}
	if want := []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 130}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
