// SPDX-License-Identifier: Apache-2.0

package ansible

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/text/yamlmerge"
)

// maxEntries bounds the walk through anchors, which can contain themselves.
const maxEntries = 20 * MaxHosts

type walker struct {
	*Inventory
	entries int
}

// IsYAML reports whether a document has a group with hosts or children.
func IsYAML(root *yaml.Node) bool {
	return root.Kind == yaml.MappingNode && slices.ContainsFunc(root.Content, func(group *yaml.Node) bool {
		return slices.ContainsFunc(group.Content, func(key *yaml.Node) bool { return key.Value == "hosts" || key.Value == "children" })
	})
}

// ReadYAML adds a file in the YAML format.
func (inv *Inventory) ReadYAML(root *yaml.Node) error {
	if err := yamlmerge.Resolve(root); err != nil {
		return err
	}
	w := walker{Inventory: inv}
	return w.children(all, root)
}

func (w *walker) children(parent string, groups *yaml.Node) error {
	return w.each(groups, func(name, group *yaml.Node) error {
		g := w.group(name.Value)
		g.parents[parent], g.defined = true, true
		return w.each(group, func(key, value *yaml.Node) error { return w.part(name.Value, key, value) })
	})
}

func (w *walker) part(group string, key, value *yaml.Node) error {
	switch key.Value {
	case "children":
		return w.children(group, value)
	case "vars":
		vars, err := decode(value)
		maps.Copy(w.group(group).vars, vars)
		return err
	case "hosts":
		return w.each(value, func(pattern, value *yaml.Node) error {
			vars, err := decode(value)
			if err != nil {
				return err
			}
			if err := w.add(group, pattern.Value, pattern.Line, vars); err != nil {
				return fmt.Errorf("line %d: %w", pattern.Line, err)
			}
			return nil
		})
	}
	w.Unread = append(w.Unread, fmt.Sprintf("%s on line %d, which Ansible skips too", key.Value, key.Line))
	return nil
}

// each calls f for the entries of a mapping, in their order. A single name stands for one without a value.
func (w *walker) each(n *yaml.Node, f func(key, value *yaml.Node) error) error {
	switch n = cmp.Or(n.Alias, n); {
	case n.Tag == "!!null":
		return nil
	case n.Kind == yaml.ScalarNode:
		return f(n, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null"})
	case n.Kind != yaml.MappingNode:
		return fmt.Errorf("line %d: a list where Ansible expects a mapping: write each entry as `name:`", n.Line)
	}
	lines := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := cmp.Or(pair[0].Alias, pair[0])
		switch w.entries++; {
		case w.entries > maxEntries:
			return fmt.Errorf("line %d: more than %d entries: does an anchor contain itself?", key.Line, maxEntries)
		case key.Value == "":
			return fmt.Errorf("line %d: expected a name", key.Line)
		case lines[key.Value] > 0:
			return fmt.Errorf("line %d: %s is on line %d already: remove one", key.Line, key.Value, lines[key.Value])
		}
		lines[key.Value] = key.Line
		if err := f(key, pair[1]); err != nil {
			return err
		}
	}
	return nil
}

func decode(n *yaml.Node) (vars Vars, err error) {
	if n = cmp.Or(n.Alias, n); n.Kind != yaml.MappingNode && n.Tag != "!!null" {
		return nil, fmt.Errorf("line %d: expected variables, as `name: value`", n.Line)
	}
	err = n.Decode(&vars)
	if e, ok := errors.AsType[*yaml.TypeError](err); ok {
		return nil, errors.New(e.Errors[0])
	}
	return vars, err
}
