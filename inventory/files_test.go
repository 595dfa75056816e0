// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
)

// unpack writes the files of an archive into a directory of their own, and returns the path of muster.yaml.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	dir := t.TempDir()
	all, err := txtar.ParseFile(archive)
	if err != nil {
		t.Fatal(err)
	}
	if err := txtar.Write(all, dir); err != nil {
		t.Fatal(err)
	}
	own := filepath.Join(dir, "muster.yaml")
	if _, err := os.Stat(own); err != nil {
		own = filepath.Join(dir, "clusters/muster.yaml")
	}
	return own
}

// TestBaseFiles compares the inventory of each testdata/from/*.txtar with its golden file, like TestParse.
func TestBaseFiles(t *testing.T) {
	archives, err := filepath.Glob("testdata/from/*.txtar")
	if err != nil || len(archives) == 0 {
		t.Fatalf("no archives: %v", err)
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			own := unpack(t, archive)
			inv, err := inventory.ParseIn(bytes.NewReader(read(t, own)), filepath.Dir(own))
			got := inventory.Marshal(inv)
			if err != nil {
				got = []byte(err.Error() + "\n")
			}
			got = bytes.ReplaceAll(got, []byte(strings.TrimSuffix(filepath.Dir(own), "/clusters")), []byte("DIR"))
			golden.Equal(t, "from/"+strings.TrimSuffix(filepath.Base(archive), ".txtar")+".golden", got)
		})
	}
}

func TestStandaloneAndExplain(t *testing.T) {
	own := unpack(t, "testdata/from/overrides.txtar")
	dir, text := filepath.Dir(own), read(t, own)
	want, err := inventory.ParseIn(bytes.NewReader(text), dir)
	if err != nil {
		t.Fatal(err)
	}
	alone, err := inventory.Standalone(text, dir)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := inventory.ParseIn(bytes.NewReader(alone), dir); err != nil || !reflect.DeepEqual(got, want) || bytes.Contains(alone, []byte(dir)) {
		t.Errorf("alone it is %v\n%s", err, alone)
	}
	if same, err := inventory.Standalone(inventory.Marshal(want), dir); err != nil || !bytes.Equal(same, inventory.Marshal(want)) {
		t.Errorf("a file without a base changed: %v\n%s", err, same)
	}
	explained, several, err := inventory.Explain(text, dir, own)
	if err != nil || !several {
		t.Fatal(several, err)
	}
	golden.Equal(t, "from/explained.golden", bytes.ReplaceAll(explained, []byte(filepath.Dir(dir)), []byte("DIR")))
}

// Whatever the two files have: the faults name lines that there are, and the text of both in one means the same.
func FuzzBaseFile(f *testing.F) {
	for _, path := range inputs(f) {
		f.Add([]byte("cluster: x\nhosts:\n- {name: w-1, zone: null, labels: {a: b}}\n"), read(f, path))
	}
	f.Fuzz(func(t *testing.T, own, base []byte) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "base"), base, 0o600); err != nil {
			t.Fatal(err)
		}
		own = append([]byte("from: base\n"), own...)
		inv, err := inventory.ParseIn(bytes.NewReader(own), dir)
		if err != nil {
			checkFaults(t, err, max(inventory.MostLines(own), inventory.MostLines(base)))
			return
		}
		alone, err := inventory.Standalone(own, dir)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := inventory.ParseIn(bytes.NewReader(alone), dir); err != nil || !reflect.DeepEqual(inv, again) {
			t.Fatalf("alone it is %v\n%s", err, alone)
		}
	})
}
