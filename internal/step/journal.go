// SPDX-License-Identifier: Apache-2.0

package step

import (
	"reflect"
	"strings"
)

// ID identifies a step in the journal of a host. It does not change when the step's description or its type is renamed.
type ID struct {
	Kind string `json:"Kind,omitempty"` // as passed to declare
	// Key tells steps of one kind apart. Only kinds that are looked up by it have one.
	Key string `json:"Key,omitempty"`
}

// keyed is a step whose ID has a key.
type keyed interface{ key() string }

// IDOf returns the ID of a step.
func IDOf(s Step) ID {
	id := ID{Kind: kinds[reflect.TypeOf(s)].name}
	if s, is := s.(keyed); is {
		id.Key = s.key()
	}
	return id
}

// Ref is the part of a journal's entry that names a step.
type Ref struct {
	// Step is the description, for administrators who read the journal.
	Step string `json:"Step"`
	ID
}

// RefOf returns the reference to a step.
func RefOf(s Step) Ref { return Ref{Step: s.String(), ID: IDOf(s)} }

// releasedTexts has the descriptions by which commits 9fac7d36, 95cfafc5 and 2e888a9e identify the steps that are looked up
// in a journal. A key follows the text. The table describes stored data, so it never changes.
var releasedTexts = map[string]string{
	"file ":          "file",
	"kernel module ": "module",
	"firewall rules /etc/muster/firewall.json": "firewall",
	"SELinux module /opt/muster/muster.cil":    "policy-module",
	"turn swap off":                            "no-swap",
}

// Identify returns the ID of the step. It is the zero value for an entry of an earlier release that is never looked up.
func (r Ref) Identify() ID {
	if r.Kind != "" {
		return r.ID
	}
	for text, kind := range releasedTexts {
		if key, found := strings.CutPrefix(r.Step, text); found {
			return ID{Kind: kind, Key: key}
		}
	}
	return ID{}
}
