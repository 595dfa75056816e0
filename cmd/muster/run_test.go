// SPDX-License-Identifier: Apache-2.0

package main

import "testing"

func TestFoldWords(t *testing.T) {
	const text = "muster: it has faults\n  line 12: write it as 20Gi\nin /a/very/long/path/of/a/file now"
	for columns, want := range map[int]string{
		0:  text,
		21: "muster: it has faults\n  line 12: write it\n    as 20Gi\nin\n  /a/very/long/path/of/a/file\n  now",
	} {
		if got := foldWords(text, columns); got != want {
			t.Errorf("in %d columns:\n%s", columns, got)
		}
	}
}
