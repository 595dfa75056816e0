// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/inventory"
)

// changedKeys returns the paths of the keys in which two inventories differ, such as hosts[w-1].kubelet.maxPods.
func changedKeys(former, present inventory.Inventory) []string {
	before, after := settingsOf(former), settingsOf(present)
	all := union(slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(after)))
	return slices.DeleteFunc(all, func(key string) bool { return before[key] == after[key] })
}

// settingsOf returns the values of an inventory by their paths. A list is one value, unless its entries have names.
func settingsOf(inv inventory.Inventory) map[string]string {
	all := map[string]string{}
	var visit func(path string, n *yaml.Node)
	visit = func(path string, n *yaml.Node) {
		var entries []struct{ Name string }
		named := n.Kind == yaml.SequenceNode && n.Decode(&entries) == nil && len(entries) > 0 && entries[0].Name != ""
		switch {
		case n.Kind == yaml.MappingNode:
			for pair := range slices.Chunk(n.Content, 2) {
				visit(strings.TrimPrefix(path+"."+pair[0].Value, "."), pair[1])
			}
		case named:
			for i, entry := range entries {
				visit(path+"["+entry.Name+"]", n.Content[i])
			}
		default:
			text, _ := yaml.Marshal(n) // it has just been parsed
			all[path] = string(text)
		}
	}
	var document yaml.Node
	if yaml.Unmarshal(inventory.Marshal(inv), &document) == nil && len(document.Content) > 0 {
		visit("", document.Content[0])
	}
	return all
}
