// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"bytes"
	"fmt"
	"reflect"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// Marshal returns an inventory in normal form: defaults written out, hosts sorted by name. Parse reads it back to an
// equal value. As a method, it would link the reader of the file into each program of the hosts.
func Marshal(i Inventory) []byte { return encode(i.normal()) }

func (i Inventory) normal() any {
	f := file{inv: i}
	for _, h := range i.Listed() {
		f.hosts = append(f.hosts, h.text())
	}
	for _, p := range i.Pools {
		f.pools = append(f.pools, p.text())
	}
	return normalOf(f.keys())
}

// normalOf returns a section in the normal form. It is a struct, because the YAML library keeps the order only of fields.
func normalOf(keys []key) any {
	fields := make([]reflect.StructField, len(keys))
	for i, k := range keys {
		tag := k.name + ",omitempty"
		if k.flow {
			tag += ",flow"
		}
		fields[i] = reflect.StructField{Name: "Key" + strconv.Itoa(i), Type: reflect.TypeFor[any](), Tag: reflect.StructTag(`yaml:"` + tag + `"`)}
	}
	section := reflect.New(reflect.StructOf(fields)).Elem()
	for i, k := range keys {
		if normal := k.normal(); normal != nil {
			section.Field(i).Set(reflect.ValueOf(normal))
		}
	}
	return section.Interface()
}

// unlessEmpty returns nil for a zero value, and for a list or a mapping without entries.
func unlessEmpty(value any) any {
	v := reflect.ValueOf(value)
	if v.IsZero() || (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0 {
		return nil
	}
	return value
}

// encode returns the text of plain values, or of a node.
func encode(v any) []byte {
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	if err := enc.Encode(v); err != nil {
		panic(fmt.Sprintf("inventory: encode plain values: %v", err)) // strings and numbers always encode
	}
	return out.Bytes()
}
