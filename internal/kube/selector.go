// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"encoding/json"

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
