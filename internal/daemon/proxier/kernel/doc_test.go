// SPDX-License-Identifier: Apache-2.0

package kernel

import (
	_ "embed"
	"go/parser"
	"go/token"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/nftables/expr"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// source is in the test's program, which also runs on machines without it.
//
//go:embed doc.go
var source string

// TestTheTableOfSetsIsTrue compares the readers in the package documentation with
// the rules. Rules that are encoded by hand (answers.go, own.go) are not compared.
func TestTheTableOfSetsIsTrue(t *testing.T) {
	byHand := map[string]bool{}
	want := map[string]map[string]bool{}
	for _, s := range proxier.Sets() {
		want[s.String()] = map[string]bool{}
	}
	for _, c := range newRules(Options{}).chains() {
		byHand[c.name] = c.encoded
		for _, rule := range c.rules {
			for _, e := range rule {
				if l, ok := e.(*expr.Lookup); ok {
					want[strings.TrimSuffix(strings.TrimSuffix(l.SetName, "-v4"), "-v6")][c.name] = true
				}
			}
		}
	}
	got := documentedReaders(t)
	for set, chains := range want {
		documented, ok := got[set]
		documented = slices.DeleteFunc(documented, func(c string) bool { return byHand[c] })
		if readers := slices.Sorted(maps.Keys(chains)); !ok || !slices.Equal(documented, readers) {
			t.Errorf("doc.go says that set %s is read by %q, and the rules by %q", set, documented, readers)
		}
	}
	if len(got) != len(want) {
		t.Errorf("doc.go has %d sets, the table %d", len(got), len(want))
	}
}

// documentedReaders parses the table in doc.go, whose columns are separated by two
// spaces.
func documentedReaders(t *testing.T) map[string][]string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "doc.go", source, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(file.Doc.Text(), "\tset ")
	table, _, _ = strings.Cut(table, "\n\n")
	readers, set := map[string][]string{}, ""
	for _, line := range strings.Split(table, "\n")[1:] {
		columns := regexp.MustCompile(` {2,}`).Split(strings.TrimPrefix(line, "\t"), -1)
		chains := columns[1] // of a continued line
		if columns[0] != "" {
			set, chains = strings.TrimSuffix(columns[0], " (map)"), columns[2]
		}
		for c := range strings.SplitSeq(strings.TrimSuffix(chains, ","), ", ") {
			readers[set] = append(readers[set], c)
		}
	}
	return readers
}
