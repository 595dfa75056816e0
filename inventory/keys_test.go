// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/inventoryfile/schema"
	"github.com/muster-project/muster/inventory"
)

// The table in package schema has exactly the keys that Parse reads.
func TestKeysAreInTheTable(t *testing.T) {
	all, seen := schema.Keys(), make(map[string]bool)
	for _, path := range inputs(t) {
		for at, known := range inventory.KnownKeys(read(t, path)) {
			section, ok := sectionAt(all, at)
			if !ok {
				continue // settings of programs
			}
			seen[section] = true
			var names []string
			for _, k := range all[section] {
				names = append(names, k.Name)
			}
			known = slices.DeleteFunc(known, func(name string) bool { // which another entry switches on
				a, _ := catalogue.Find(name)
				return section == "addons" && a.Entry != ""
			})
			slices.Sort(names)
			if slices.Sort(known); !slices.Equal(names, known) {
				t.Errorf("%s: section %q of internal/inventoryfile/schema/keys.go has %v, and the file may have %v", path, section, names, known)
			}
		}
	}
	for section := range all {
		if !seen[section] && section != "none" {
			t.Errorf("no file in testdata has section %q of internal/inventoryfile/schema/keys.go", section)
		}
	}
}

// sectionAt returns the section of the table for a path of the file.
func sectionAt(all map[string][]schema.Key, path string) (section string, ok bool) {
	path = regexp.MustCompile(`\["[^"]*"\]|\[\d+\]`).ReplaceAllString(path, ".*")
	for _, part := range strings.Split(path, ".") {
		if part == "" || part == "*" {
			continue
		}
		i := slices.IndexFunc(all[section], func(k schema.Key) bool { return k.Name == part })
		if i < 0 {
			continue // any key of a mapping
		}
		next := sectionOf(all[section][i].Value)
		if next == nil {
			return "", false
		}
		section = *next
	}
	return section, true
}

func sectionOf(v schema.Value) *string {
	if v.Kind == schema.Section {
		return &v.Keys
	}
	for _, item := range v.Items {
		if s := sectionOf(item); s != nil {
			return s
		}
	}
	return nil
}
