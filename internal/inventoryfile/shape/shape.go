// SPDX-License-Identifier: Apache-2.0

// Package shape describes the keys of the inventory file for editors and for the manual. Package inventory declares them.
package shape

// Key is a key of the inventory file.
type Key struct {
	Name    string
	Value   Value
	Default string // as it is written; empty if there is none
	About   string
}

// Value is what a key may have.
type Value struct {
	Kind  Kind
	Words []string // of a Word
	// Name is that of a Section, which several keys may share, or of the configuration file of Settings.
	Name  string
	Keys  func() []Key // of a Section
	Items []Value      // one of these, of a List, a Mapping and an Either
}

// Kind is a kind of values.
type Kind string

// Kinds of values.
const (
	Text     Kind = "text"
	Number   Kind = "number" // whole
	Boolean  Kind = "true or false"
	Duration Kind = "duration"
	Word     Kind = "word"    // one of some
	Single   Kind = "value"   // text, number or boolean
	Section  Kind = "section" // a mapping with known keys
	Mapping  Kind = "mapping" // with any keys
	List     Kind = "list"
	Either   Kind = "either"
	Nothing  Kind = "nothing"
	Settings Kind = "settings" // of the configuration file of a program, see Value.Name
)

// One returns the value of a kind that needs no further description.
func One(k Kind) Value { return Value{Kind: k} }

// OneOf returns the value that is one of some words.
func OneOf(words ...string) Value { return Value{Kind: Word, Words: words} }

// ListOf returns a list whose items have one of some forms.
func ListOf(items ...Value) Value { return Value{Kind: List, Items: items} }

// MappingOf returns a mapping with any keys.
func MappingOf(item Value) Value { return Value{Kind: Mapping, Items: []Value{item}} }

// EitherOf returns the value that has one of some forms.
func EitherOf(forms ...Value) Value { return Value{Kind: Either, Items: forms} }
