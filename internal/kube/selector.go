// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"cmp"
	"encoding/json"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
)

// Selector is a label selector: nil matches no object, and an empty one matches all.
type Selector struct {
	MatchLabels      map[string]string `json:"matchLabels,omitempty"`
	MatchExpressions []Requirement     `json:"matchExpressions,omitempty"`

	expressions labels.Selector // see UnmarshalJSON
}

// UnmarshalJSON parses the expressions once, as a drain matches each selector with many pods.
func (s *Selector) UnmarshalJSON(data []byte) error {
	type fields Selector // without this method
	err := json.Unmarshal(data, (*fields)(s))
	s.expressions = selector(s.MatchExpressions)
	return err
}

// Matches reports whether the selector selects an object with these labels.
func (s *Selector) Matches(has labels.Set) bool {
	if s == nil || !labels.ValidatedSetSelector(s.MatchLabels).Matches(has) {
		return false
	}
	if s.expressions == nil {
		return selector(s.MatchExpressions).Matches(has)
	}
	return s.expressions.Matches(has)
}

// String returns the selector as the parameter labelSelector has it.
func (s *Selector) String() string {
	if s == nil {
		return ""
	}
	all := slices.Clone(s.MatchExpressions)
	for key, value := range s.MatchLabels {
		all = append(all, Requirement{key, "In", []string{value}})
	}
	return selector(all).String()
}

// NodeSelector selects the nodes that match any of its terms.
type NodeSelector struct{ NodeSelectorTerms []nodeTerm }

// nodeTerm selects the nodes that meet all of its requirements, and none if it has none.
type nodeTerm struct{ byLabel, byField labels.Selector }

// UnmarshalJSON parses the requirements once, as each term is matched with all nodes.
func (t *nodeTerm) UnmarshalJSON(data []byte) error {
	var written struct{ MatchExpressions, MatchFields []Requirement }
	err := json.Unmarshal(data, &written)
	t.byLabel, t.byField = selector(written.MatchExpressions), selector(written.MatchFields)
	return err
}

// Matches reports whether the selector selects a node with this name and these labels.
func (s NodeSelector) Matches(name string, has labels.Set) bool {
	return slices.ContainsFunc(s.NodeSelectorTerms, func(t nodeTerm) bool {
		return (!t.byLabel.Empty() || !t.byField.Empty()) && t.byLabel.Matches(has) && t.byField.Matches(labels.Set{"metadata.name": name})
	})
}

// Node returns the name of the only node that the selector can select, or "".
func (s NodeSelector) Node() string {
	if len(s.NodeSelectorTerms) != 1 {
		return ""
	}
	byLabel, _ := s.NodeSelectorTerms[0].byLabel.RequiresExactMatch("kubernetes.io/hostname")
	byField, _ := s.NodeSelectorTerms[0].byField.RequiresExactMatch("metadata.name")
	return cmp.Or(byField, byLabel)
}

// Requirement is a condition on one label or field.
type Requirement struct {
	Key      string   `json:"key"`
	Operator string   `json:"operator"`
	Values   []string `json:"values,omitempty"`
}

var operators = map[string]selection.Operator{
	"In": selection.In, "NotIn": selection.NotIn, "Exists": selection.Exists, "DoesNotExist": selection.DoesNotExist,
	"Gt": selection.GreaterThan, "Lt": selection.LessThan,
}

func selector(all []Requirement) labels.Selector {
	s := labels.NewSelector()
	for _, r := range all {
		// The API server has validated it. The name of a node may be too long for a label's value, and still matches.
		one, _ := labels.NewRequirement(r.Key, operators[r.Operator], r.Values)
		s = s.Add(*one)
	}
	return s
}
