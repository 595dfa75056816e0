// SPDX-License-Identifier: Apache-2.0

// Package schema turns the keys that package inventory declares into a JSON schema and a page of the manual.
package schema

import (
	"github.com/muster-project/muster/internal/inventoryfile/shape"
	"github.com/muster-project/muster/inventory"
)

// File is the section with the keys at the top of the file.
const File = ""

// Keys returns the keys of each section by its name, in the order of the normal form.
func Keys() map[string][]shape.Key {
	all := map[string][]shape.Key{}
	var add func(v shape.Value)
	add = func(v shape.Value) {
		for _, item := range v.Items {
			add(item)
		}
		if _, known := all[v.Name]; v.Kind != shape.Section || known {
			return
		}
		all[v.Name] = v.Keys()
		for _, k := range all[v.Name] {
			add(k.Value)
		}
	}
	add(shape.Value{Kind: shape.Section, Name: File, Keys: inventory.Keys})
	return all
}
