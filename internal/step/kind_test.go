// SPDX-License-Identifier: Apache-2.0

package step

import (
	"reflect"
	"testing"
)

func TestKindsAreDeclaredConsistently(t *testing.T) {
	if len(kinds) != len(types) {
		t.Errorf("%d types have %d names", len(kinds), len(types))
	}
	for typ, k := range kinds {
		if k.undo == Inverted && !typ.Implements(reflect.TypeFor[invertible]()) {
			t.Errorf("%s is declared as inverted, and has no method changes", typ)
		}
	}
}
