// SPDX-License-Identifier: Apache-2.0

package step

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
)

// List is a list of steps in order. Its JSON has the kind of each step.
type List []Step

// UpToLastRestarter returns the steps that decide whether the list restarts a service; none if it has no Restarter.
func (l List) UpToLastRestarter() List {
	for i, s := range slices.Backward(l) {
		if _, is := s.(Restarter); is {
			return l[:i+1]
		}
	}
	return nil
}

type tagged[T any] struct {
	Kind string `json:"kind"`
	Step T      `json:"step"`
}

// MarshalJSON writes [{"kind": …, "step": …}].
func (l List) MarshalJSON() ([]byte, error) {
	out := make([]tagged[Step], len(l))
	for i, s := range l {
		kind, err := KindOf(s)
		if err != nil {
			return nil, err
		}
		out[i] = tagged[Step]{kind, s}
	}
	return json.Marshal(out)
}

// UnmarshalJSON reads what MarshalJSON wrote and refuses unknown kinds.
func (l *List) UnmarshalJSON(data []byte) error {
	var in []tagged[json.RawMessage]
	if err := json.Unmarshal(data, &in); err != nil {
		return err
	}
	out := make(List, len(in))
	for i, t := range in {
		typ, ok := types[t.Kind]
		if !ok {
			return fmt.Errorf("step %d: no such kind %q: muster and muster-node differ in version", i, t.Kind)
		}
		v := reflect.New(typ)
		if err := json.Unmarshal(t.Step, v.Interface()); err != nil {
			return fmt.Errorf("step %d (%s): %w", i, t.Kind, err)
		}
		out[i] = v.Elem().Interface().(Step)
	}
	*l = out
	return nil
}
