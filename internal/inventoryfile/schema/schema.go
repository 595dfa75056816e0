// SPDX-License-Identifier: Apache-2.0

package schema

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-project/muster/internal/inventoryfile/shape"
	"github.com/muster-project/muster/internal/kube/fields"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/inventory"
)

// JSON returns a JSON schema of the inventory file, of draft 7, which most editors read. It requires no keys at the
// top, because a base file may have them.
func JSON() ([]byte, error) {
	definitions := make(map[string]any)
	for name, keys := range Keys() {
		definitions[definition(name)] = object(keys)
	}
	for _, config := range []string{fields.Kubelet, fields.Scheduler} {
		definitions["settings."+config] = settingsSchema(config)
	}
	text, err := json.MarshalIndent(map[string]any{
		"$schema": "http://json-schema.org/draft-07/schema#", "title": "muster inventory file", "allOf": []any{schemaOf(shape.Value{Kind: shape.Section, Name: File})}, "definitions": definitions,
	}, "", "  ")
	return append(text, '\n'), err
}

func definition(section string) string {
	if section == File {
		return "file"
	}
	return section
}

func reference(definition string) string { return "#/definitions/" + definition }

// object is the schema of a section.
func object(keys []shape.Key) map[string]any {
	properties := make(map[string]any)
	for _, k := range keys {
		p := map[string]any{"description": k.About, "allOf": []any{orNull(schemaOf(k.Value))}}
		if k.Default != "" {
			p["description"] = fmt.Sprintf("%s (default: %s)", k.About, k.Default)
		}
		properties[k.Name] = p
	}
	return map[string]any{"type": "object", "additionalProperties": false, "properties": properties}
}

// orNull also accepts a null, which removes a value of the base file.
func orNull(s map[string]any) map[string]any {
	switch kind := s["type"].(type) {
	case string:
		s["type"] = []string{kind, "null"}
		return s
	case []string:
		s["type"] = append(slices.DeleteFunc(slices.Clone(kind), func(k string) bool { return k == "null" }), "null")
		return s
	}
	return map[string]any{"anyOf": []any{s, schemaOf(shape.One(shape.Nothing))}}
}

func schemaOf(v shape.Value) map[string]any {
	var items any = true
	if all := itemsOf(v); len(all) == 1 {
		items = all[0]
	} else if len(all) > 1 {
		items = map[string]any{"anyOf": all}
	}
	switch v.Kind {
	case shape.Number:
		return map[string]any{"type": []string{"integer", "string"}, "pattern": `^[0-9]*\[[0-9]+-[0-9]+\]$`} // or that of a range of hosts
	case shape.Nothing:
		return map[string]any{"type": "null"}
	case shape.Boolean:
		return map[string]any{"type": "boolean"}
	case shape.Duration:
		return map[string]any{"type": "string", "pattern": `^([0-9.]+(h|m|s))+$`}
	case shape.Word:
		return map[string]any{"enum": v.Words}
	case shape.Single:
		return map[string]any{"type": []string{"string", "number", "boolean"}}
	case shape.Section:
		return map[string]any{"$ref": reference(definition(v.Name))}
	case shape.Settings:
		return map[string]any{"$ref": reference("settings." + v.Name)}
	case shape.Mapping:
		return map[string]any{"type": "object", "additionalProperties": items}
	case shape.List:
		return map[string]any{"type": []string{"array", "null"}, "items": items}
	case shape.Either:
		return map[string]any{"anyOf": itemsOf(v)}
	}
	return map[string]any{"type": "string"}
}

func itemsOf(v shape.Value) []any {
	var all []any
	for _, item := range v.Items {
		all = append(all, schemaOf(item))
	}
	return all
}

// settingsSchema is the schema of the fields that a program has in one of the supported versions of Kubernetes.
func settingsSchema(config string) map[string]any {
	var known any
	for _, r := range slices.Backward(kubernetes.Releases()) {
		known = joined(known, inventory.ProgramFields(config, r.Version))
	}
	return fieldSchema(known)
}

// joined returns the fields of two versions. The type is that of the later one.
func joined(before, after any) any {
	a, wasMapping := before.(map[string]any)
	b, isMapping := after.(map[string]any)
	if !wasMapping || !isMapping {
		return after
	}
	all := maps.Clone(a)
	for name, kind := range b {
		all[name] = joined(a[name], kind)
	}
	return all
}

// fieldSchema is the schema of a type as package fields describes it.
func fieldSchema(known any) map[string]any {
	switch known := known.(type) {
	case []any:
		return map[string]any{"type": "array", "items": fieldSchema(known[0])}
	case map[string]any:
		if each, free := known[fields.Each]; free {
			return map[string]any{"type": "object", "additionalProperties": fieldSchema(each)}
		}
		properties := make(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(known)) {
			properties[name] = fieldSchema(known[name])
		}
		return map[string]any{"type": "object", "additionalProperties": false, "properties": properties}
	}
	switch known {
	case fields.Any:
		return map[string]any{}
	case fields.Bool:
		return schemaOf(shape.One(shape.Boolean))
	case fields.Whole:
		return map[string]any{"type": "integer"}
	case fields.Number:
		return map[string]any{"type": "number"}
	}
	return schemaOf(shape.One(shape.Single))
}
