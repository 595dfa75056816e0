// SPDX-License-Identifier: Apache-2.0

// Package conflist shares a CNI configuration list with programs that chain their plugins to it, as those of
// Istio and Linkerd do.
package conflist

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
)

// list is a file of the CNI specification, section 1.
type list struct {
	CNIVersion string            `json:"cniVersion"`
	Name       string            `json:"name"`
	Plugins    []json.RawMessage `json:"plugins"`
}

// Merge returns the list own, followed by the plugins of present that have other types. If present already has
// the values of own, it is returned as it is: a program that watches the file would write it again.
func Merge(present, own []byte) ([]byte, error) {
	var have, want list
	if err := json.Unmarshal(own, &want); err != nil {
		return nil, fmt.Errorf("decode the CNI configuration: %w", err)
	}
	if json.Unmarshal(present, &have) != nil {
		have = list{} // it is missing or damaged
	}
	var ours, chained []json.RawMessage
	for _, p := range have.Plugins {
		kind := typeOf(p)
		if kind == "" || slices.ContainsFunc(want.Plugins, func(w json.RawMessage) bool { return typeOf(w) == kind }) {
			ours = append(ours, p)
		} else {
			chained = append(chained, p)
		}
	}
	if have.Name == want.Name && have.CNIVersion == want.CNIVersion && slices.EqualFunc(ours, want.Plugins, equal) {
		return present, nil
	}
	want.Plugins = append(want.Plugins, chained...)
	merged, err := json.MarshalIndent(want, "", "  ")
	return append(merged, '\n'), err
}

// typeOf returns the program of a plugin; "" if the entry is invalid.
func typeOf(plugin json.RawMessage) string {
	var p struct{ Type string }
	_ = json.Unmarshal(plugin, &p)
	return p.Type
}

// equal ignores white space and the order of keys.
func equal(a, b json.RawMessage) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}
