// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Extra is what the inventory file adds to the arguments of a program. They are the last ones: of an argument that is
// given twice the programs of Kubernetes use the last value, or both if it is a list.
type Extra struct {
	Arguments    map[string]string // without the dashes
	FeatureGates map[string]bool
}

// Args returns the arguments.
func (e Extra) Args() []string {
	var args, gates []string
	for _, name := range slices.Sorted(maps.Keys(e.FeatureGates)) {
		gates = append(gates, fmt.Sprintf("%s=%t", name, e.FeatureGates[name]))
	}
	if len(gates) > 0 {
		args = append(args, "--feature-gates="+strings.Join(gates, ","))
	}
	for _, name := range slices.Sorted(maps.Keys(e.Arguments)) {
		args = append(args, "--"+name+"="+e.Arguments[name])
	}
	return args
}

// withFields returns a YAML document with some fields replaced or added. Mappings are joined.
func withFields(document []byte, fields map[string]any) ([]byte, error) {
	if len(fields) == 0 {
		return document, nil
	}
	var base, top yaml.Node
	if err := yaml.Unmarshal(document, &base); err != nil {
		return nil, err
	}
	if err := top.Encode(fields); err != nil {
		return nil, err
	}
	join(base.Content[0], &top)
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	enc.CompactSeqIndent() // as in the templates, so that a plan shows only the fields as changed
	err := enc.Encode(&base)
	return out.Bytes(), err
}

// join adds the keys of a mapping to another one, whose values it replaces.
func join(base, top *yaml.Node) {
	for i := 0; i < len(top.Content); i += 2 {
		key, value := top.Content[i], top.Content[i+1]
		at := valueOf(base, key.Value)
		switch {
		case at == 0:
			base.Content = append(base.Content, key, value)
		case base.Content[at].Kind == yaml.MappingNode && value.Kind == yaml.MappingNode:
			join(base.Content[at], value)
		default:
			base.Content[at] = value
		}
	}
}

// valueOf returns the index of a value in the content of a mapping, which has keys and values in turn; 0: it has none.
func valueOf(mapping *yaml.Node, key string) int {
	for i := 0; i < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i + 1
		}
	}
	return 0
}
