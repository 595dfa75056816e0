// SPDX-License-Identifier: Apache-2.0

package topics

import (
	"slices"
	"strings"
	"testing"
)

func TestAliasesLeadToHeadings(t *testing.T) {
	m := New(nil)
	for _, aliases := range []map[string]string{moved(), synonyms()} {
		for name, place := range aliases {
			file, section, _ := strings.Cut(place, "#")
			if _, _, anchors, err := m.parse(file); err != nil || section != "" && !slices.Contains(anchors, section) {
				t.Errorf("%s leads to %s, which does not exist: %v", name, place, err)
			}
			if m.place(name) != place {
				t.Errorf("%s leads to %s, want %s", name, m.place(name), place)
			}
		}
	}
}
