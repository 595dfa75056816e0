// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"reflect"
	"time"

	"github.com/muster-project/muster/internal/inventoryfile/shape"
)

// key is the only declaration of a key of the file. The reader, the normal form, the JSON schema and
// docs/inventory-keys.md all follow from it. A type that is a section of the file lists its keys in a method keys, in
// the order of the normal form.
type key struct {
	name string
	binding
	fallback string // the default as the manual shows it; empty if there is none
	about    string
}

// binding connects a key with a field.
type binding struct {
	shape shape.Value
	read  func(*reader, value)
	// normal returns the value in the normal form, or nil to leave the key out.
	normal func() any
	flow   bool // a list is written in one line
}

// field binds a key to what a function reads. The shape follows from the type.
func field[T any](to *T, read func(*reader, value) T) binding {
	return binding{
		shape:  shapeOf(reflect.TypeFor[T]()),
		read:   func(r *reader, v value) { *to = read(r, v) },
		normal: func() any { return unlessEmpty(*to) },
	}
}

// items is field for a list. An item at fault, for which read returns the zero value, is left out.
func items[T comparable](to *[]T, read func(*reader, value) T) binding {
	return field(to, func(r *reader, v value) (all []T) {
		r.list(v, func(v value) {
			if item := read(r, v); item != *new(T) {
				all = append(all, item)
			}
		})
		return all
	})
}

// accumulated is field for a list whose reader gets the items before, and returns them with the next one.
func accumulated[T any](to *[]T, add func(*reader, value, []T) []T) binding {
	return field(to, func(r *reader, v value) (all []T) {
		r.list(v, func(v value) { all = add(r, v, all) })
		return all
	})
}

func flag(to *bool) binding {
	return field(to, func(r *reader, v value) bool {
		b, _ := r.boolean(v)
		return b
	})
}

// optionalFlag is flag for a key whose absence means something else than false.
func optionalFlag(to **bool) binding {
	return field(to, func(r *reader, v value) *bool {
		if b, ok := r.boolean(v); ok {
			return &b
		}
		return nil
	})
}

// table is the pointer to a type that is a section of the file.
type table[T any] interface {
	*T
	keys() []key
}

// section is field for a mapping with known keys. The name identifies it in the schema.
func section[T any, P table[T]](name string, to *T, read func(*reader, value) T) binding {
	return field(to, read).shaped(sectionShape[T, P](name)).written(func() any {
		if unlessEmpty(*to) == nil {
			return nil
		}
		return unlessEmpty(normalOf(P(to).keys()))
	})
}

// sections is section for a list.
func sections[T any, P table[T]](name string, to *[]T, read func(*reader, value) []T) binding {
	return field(to, read).shaped(shape.ListOf(sectionShape[T, P](name))).written(func() any {
		var all []any
		for i := range *to {
			all = append(all, normalOf(P(&(*to)[i]).keys()))
		}
		return unlessEmpty(all)
	})
}

// namedSections is section for a mapping with any keys.
func namedSections[T any, P table[T]](name string, to *map[string]T, read func(*reader, value) map[string]T) binding {
	return field(to, read).shaped(shape.MappingOf(sectionShape[T, P](name))).written(func() any {
		all := map[string]any{}
		for name, one := range *to {
			all[name] = normalOf(P(&one).keys())
		}
		return unlessEmpty(all)
	})
}

// plain reads a section that needs no checks beyond those of its keys.
func plain[T any, P table[T]](r *reader, v value) (section T) {
	r.section(v, P(&section).keys())
	return section
}

// each returns the reader of a list.
func each[T any](read func(*reader, value) T) func(*reader, value) []T {
	return func(r *reader, v value) (all []T) {
		r.list(v, func(v value) { all = append(all, read(r, v)) })
		return all
	}
}

// shaped replaces the shape that follows from the type.
func (b binding) shaped(s shape.Value) binding {
	b.shape = s
	return b
}

// written replaces the value in the normal form.
func (b binding) written(normal func() any) binding {
	b.normal = normal
	return b
}

// as sets the value in the normal form, which is then written even if it is empty.
func (b binding) as(normal any) binding { return b.written(func() any { return normal }) }

// unwritten leaves the key out of the normal form.
func (b binding) unwritten() binding { return b.as(nil) }

// inOneLine writes a list between brackets.
func (b binding) inOneLine() binding {
	b.flow = true
	return b
}

// section reads a mapping with known keys.
func (r *reader) section(v value, keys []key) {
	read := make(map[string]func(value), len(keys))
	for _, k := range keys {
		read[k.name] = func(v value) { k.read(r, v) }
	}
	r.mapping(v, read)
}

// Keys returns the keys at the top of the file.
func Keys() []shape.Key { return described(new(file).keys()) }

func described(keys []key) []shape.Key {
	var all []shape.Key
	for _, k := range keys {
		all = append(all, shape.Key{Name: k.name, Value: k.shape, Default: k.fallback, About: k.about})
	}
	return all
}

func sectionShape[T any, P table[T]](name string) shape.Value {
	return shape.Value{Kind: shape.Section, Name: name, Keys: func() []shape.Key { return described(P(new(T)).keys()) }}
}

// Shapes that several keys have.
var (
	textOrList   = shape.EitherOf(shape.One(shape.Text), shape.ListOf(shape.One(shape.Text)))
	singleValues = shape.MappingOf(shape.One(shape.Single))
)

// shapeOf returns how the value of a field is written. Addresses and files are text.
func shapeOf(t reflect.Type) shape.Value {
	if t == reflect.TypeFor[time.Duration]() {
		return shape.One(shape.Duration)
	}
	switch t.Kind() {
	case reflect.Pointer:
		return shapeOf(t.Elem())
	case reflect.Bool:
		return shape.One(shape.Boolean)
	case reflect.Int, reflect.Uint32:
		return shape.One(shape.Number)
	case reflect.Slice:
		return shape.ListOf(shapeOf(t.Elem()))
	case reflect.Map:
		return shape.MappingOf(shapeOf(t.Elem()))
	}
	return shape.One(shape.Text)
}
