// SPDX-License-Identifier: Apache-2.0

package prose

import (
	"strings"
	"testing"
)

func TestCommandsAreNotFolded(t *testing.T) {
	const command = "`kubectl -n shop patch role 'a  b`;c' --type=merge -p '{\"metadata\":{\"finalizers\":null}}'`"
	for before := range 40 {
		text := strings.Repeat("a ", before) + "run " + command + ", and then wait"
		for _, got := range []string{Wrap("  ", text), Paragraph(text), Fold(text, Width)} {
			if !strings.Contains(got, command+",\n") {
				t.Fatal(got)
			}
		}
	}
}

func TestFoldWords(t *testing.T) {
	const text = "muster: it has faults\n  line 12: write it as 20Gi\nin /a/very/long/path/of/a/file now"
	for columns, want := range map[int]string{
		0:  text,
		21: "muster: it has faults\n  line 12: write it\n    as 20Gi\nin\n  /a/very/long/path/of/a/file\n  now",
	} {
		if got := Fold(text, columns); got != want {
			t.Errorf("in %d columns:\n%s", columns, got)
		}
	}
}
