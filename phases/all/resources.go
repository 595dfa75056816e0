// SPDX-License-Identifier: Apache-2.0

package all

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
)

// setResources writes the inventory's resources into the workloads of a plan.
func setResources(wanted map[string]inventory.Resources, p plan.Plan) error {
	var known []string
	for _, t := range p.Tasks {
		for i, s := range t.Steps {
			o, is := s.(step.Object)
			if !is || !runsInPods(t) || !workloadPath.MatchString(o.Path+"/"+o.Name) {
				continue
			}
			known = append(known, o.Name)
			if r, set := wanted[o.Name]; set {
				text, err := withResources(o.YAML, r)
				if err != nil {
					return fmt.Errorf("set the resources of %s: %w", o.Name, err)
				}
				o.YAML = text
				t.Steps[i] = o
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		if !slices.Contains(known, name) {
			return fmt.Errorf("resources.%s: muster runs no such workload in this cluster: remove the entry, or write one of %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}

func withResources(object string, r inventory.Resources) (string, error) {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(object), &document); err != nil {
		return "", err
	}
	spec := fieldAt(document.Content[0], "spec")
	if r.Replicas > 0 {
		*fieldAt(spec, "replicas") = yaml.Node{Kind: yaml.ScalarNode, Value: strconv.Itoa(r.Replicas)}
	}
	for _, container := range fieldAt(spec, "template", "spec", "containers").Content {
		if r.CPU != "" {
			fieldAt(container, "resources", "requests", "cpu").SetString(r.CPU)
		}
		if r.Memory != "" {
			fieldAt(container, "resources", "limits", "memory").SetString(r.Memory)
		}
	}
	text, err := yaml.Marshal(&document)
	return string(text), err
}

// fieldAt returns the value at a path of keys, and adds those that are missing.
func fieldAt(n *yaml.Node, keys ...string) *yaml.Node {
	for _, key := range keys {
		i := 0
		for i < len(n.Content) && n.Content[i].Value != key {
			i += 2
		}
		if i == len(n.Content) {
			n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, &yaml.Node{Kind: yaml.MappingNode})
		}
		n = n.Content[i+1]
	}
	return n
}
