// SPDX-License-Identifier: Apache-2.0

// Package yamlmerge resolves YAML's merge key (<<) for readers that walk nodes.
package yamlmerge

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"
)

// maxKeys bounds the work for a document.
const maxKeys = 1_000_000

// Resolve replaces each merge key below n with the keys that it adds. An error begins with its line.
func Resolve(n *yaml.Node) error { return new(merger).resolve(n) }

type merger struct{ keys int }

func isMerge(key *yaml.Node) bool { return key.Tag == "!!merge" }

func (m *merger) resolve(n *yaml.Node) error {
	for _, below := range n.Content { // an anchor precedes its aliases, so it is resolved before them
		if err := m.resolve(below); err != nil {
			return err
		}
	}
	if n.Kind != yaml.MappingNode || !slices.ContainsFunc(n.Content, isMerge) {
		return nil
	}
	var own, sources []*yaml.Node
	given := map[string]bool{"<<": true}
	for pair := range slices.Chunk(n.Content, 2) {
		switch {
		case !isMerge(pair[0]):
			own, given[pair[0].Value] = append(own, pair...), true
		case pair[1].Kind == yaml.SequenceNode:
			sources = append(sources, pair[1].Content...)
		default:
			sources = append(sources, pair[1])
		}
	}
	n.Content = own
	for _, source := range sources {
		if err := m.add(n, source, given); err != nil {
			return fmt.Errorf("line %d: %w", source.Line, err)
		}
	}
	return nil
}

// add adds the keys that a mapping lacks. Values of an anchor become aliases, so that the document stays a tree.
func (m *merger) add(to, source *yaml.Node, given map[string]bool) error {
	from := cmp.Or(source.Alias, source)
	if from.Kind != yaml.MappingNode {
		return errors.New("<< takes a mapping or a list of mappings")
	}
	if m.keys += len(from.Content) / 2; m.keys > maxKeys {
		return fmt.Errorf("more than %d merged keys", maxKeys)
	}
	for pair := range slices.Chunk(from.Content, 2) {
		key, value := *pair[0], pair[1]
		if given[key.Value] {
			continue
		}
		if from != source {
			key.Line = source.Line
			value = &yaml.Node{Kind: yaml.AliasNode, Alias: cmp.Or(value.Alias, value), Line: value.Line}
		}
		to.Content, given[key.Value] = append(to.Content, &key, value), true
	}
	return nil
}
