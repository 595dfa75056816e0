// SPDX-License-Identifier: Apache-2.0

package exit

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/remote/ssh"
)

func TestExitCode(t *testing.T) {
	on := func(err error) error { return &cluster.HostError{Host: "w-1", Err: err} }
	for _, tt := range []struct {
		err  error
		want int
	}{
		{errors.New("anything"), Error},
		{&PreflightError{Errors: 2}, Preflight},
		{fmt.Errorf("muster.yaml: %w", inventory.Faults{{Problem: "no hosts"}}), Inventory},
		{on(&ssh.UnreachableError{}), Unreachable},
		{on(&ssh.AuthError{}), Unreachable},
		{on(&ssh.HostKeyUnknownError{}), Unreachable},
		{on(&ssh.HostKeyChangedError{}), Unreachable},
		{on(&ssh.SudoError{}), Unreachable},
		{on(&ssh.ShellError{}), Unreachable},
		{on(&ssh.LostError{}), Unreachable},
		{on(errors.New("muster-node is ill")), Error},
		{&plan.Error{Host: "w-1", Phase: "etcd", Cause: errors.New("no room")}, Step},
		{&plan.Error{Host: "w-1", Phase: "etcd", Cause: &ssh.LostError{}}, Unreachable},
		{errors.Join(on(errors.New("ill")), on(&ssh.AuthError{})), Unreachable},
		{errors.Join(&plan.Error{Cause: errors.New("no room")}, on(&ssh.AuthError{})), Unreachable},
		{&cluster.LeftOutError{Hosts: []string{"w-1"}}, Partial},
		{errors.Join(&plan.Error{Cause: errors.New("no room")}, &cluster.LeftOutError{Hosts: []string{"w-1"}}), Step},
		{&cluster.ForeignError{Host: "w-1"}, Preflight},
	} {
		if got := Code(tt.err); got != tt.want {
			t.Errorf("%v: %d, want %d", tt.err, got, tt.want)
		}
	}
}

// The table of docs/commands.md has the constants of codes.go, all of them.
func TestExitCodesAreDocumented(t *testing.T) {
	doc, err := os.ReadFile(filepath.Join("..", "..", "..", "..", "docs", "commands.md"))
	if err != nil {
		t.Fatal(err)
	}
	documented := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| (\\d+) \\| `(\\w+)` \\|").FindAllStringSubmatch(string(doc), -1) {
		documented[row[2]] = row[1]
	}
	if want := exitConstants(t); !reflect.DeepEqual(documented, want) {
		t.Errorf("docs/commands.md has %v, codes.go %v", documented, want)
	}
}

// exitConstants reads the constants of the codes.
func exitConstants(t *testing.T) map[string]string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "codes.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	ast.Inspect(file, func(n ast.Node) bool {
		if v, ok := n.(*ast.ValueSpec); ok && len(v.Values) == 1 {
			if lit, ok := v.Values[0].(*ast.BasicLit); ok {
				all[v.Names[0].Name] = lit.Value
			}
		}
		return true
	})
	return all
}

func TestPrintError(t *testing.T) {
	step5 := &plan.Error{Host: "w-1", Phase: "kubelet", Step: "unit kubelet.service", Cause: errors.New("it failed to start"),
		Evidence: []string{"kubelet.service: enabled=true active=false sub=failed", "kubelet.service: E0101 no cpu MHz"}}
	plain := &plan.Error{Host: "w-2", Phase: "cert", Step: "directory /etc/kubernetes", Cause: errors.New("read-only file system")}
	var errOut bytes.Buffer
	Print(console.Streams{Err: &errOut}, errors.Join(step5, plain, &cluster.HostError{Host: "w-3", Err: errors.New("gone")}))
	golden.Equal(t, "errors.golden", errOut.Bytes())
}

func TestFinishing(t *testing.T) {
	for want, hosts := range map[string][]string{
		"w-1 is finishing one step":                            {"w-1"},
		"w-1 and w-2 are finishing one step each":              {"w-1", "w-2"},
		"w-1, w-2 and w-3 are finishing one step each":         {"w-1", "w-2", "w-3"},
		"w-1, w-2, w-3 and 2 more are finishing one step each": {"w-1", "w-2", "w-3", "w-4", "w-5"},
	} {
		if got := Finishing(hosts); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
