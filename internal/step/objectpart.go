// SPDX-License-Identifier: Apache-2.0

package step

import (
	"reflect"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/agent/host"
)

// isPartOf reports whether an object has all fields of the document, without a request to the API server.
func (o Object) isPartOf(h *host.Host, object []byte) bool {
	var want, have Fields
	document, err := o.document(h)
	return err == nil && yaml.Unmarshal(document, &want) == nil && yaml.Unmarshal(object, &have) == nil && includes(have, want)
}

// includes compares decoded values. have may have more fields, and lack those that are empty.
func includes(have, want any) bool {
	switch want := want.(type) {
	case Fields:
		has, _ := have.(Fields)
		for key := range want {
			if !includes(has[key], want[key]) {
				return false
			}
		}
		return true
	case []any:
		has, _ := have.([]any)
		return slices.EqualFunc(has, want, includes)
	}
	return want == nil || reflect.DeepEqual(have, want) || have == nil && reflect.ValueOf(want).IsZero()
}
