// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"
)

func TestCommandsAreNotFolded(t *testing.T) {
	const command = "`kubectl -n shop patch role 'a  b`;c' --type=merge -p '{\"metadata\":{\"finalizers\":null}}'`"
	for before := range 40 {
		text := strings.Repeat("a ", before) + "run " + command + ", and then wait"
		for _, got := range []string{wrap("  ", text), paragraph(text), foldWords(text, width)} {
			if !strings.Contains(got, command+",\n") {
				t.Fatal(got)
			}
		}
	}
}
