// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// tree is the content of a file. What is read of it is removed, so that the rest is what was not carried over.
type tree map[string]any

// take removes a value and returns it, or nil.
func (t tree) take(path ...string) any {
	return takeAs(t, path, func(v any) (any, bool) { return v, true })
}

// takeAs removes a value only if read understands it.
func takeAs[T any](t tree, path []string, read func(any) (T, bool)) T {
	parent, last := t.section(path[:len(path)-1]...), path[len(path)-1]
	value, ok := read(parent[last])
	if ok {
		delete(parent, last)
	}
	return value
}

// section returns a mapping, which stays a part of t; it is nil if there is none.
func (t tree) section(path ...string) tree {
	for _, key := range path {
		t, _ = asTree(t[key])
	}
	return t
}

func (t tree) text(path ...string) string {
	return takeAs(t, path, func(v any) (string, bool) { return text(v), text(v) != "" })
}

func (t tree) texts(path ...string) []string {
	return takeAs(t, path, func(v any) ([]string, bool) {
		items, _ := v.([]any)
		return texts(v), len(texts(v)) >= max(1, len(items))
	})
}

func (t tree) number(path ...string) int {
	return takeAs(t, path, func(v any) (int, bool) { return number(v), number(v) != 0 })
}

func (t tree) yes(path ...string) bool { return takeAs(t, path, boolean) }

// items removes a list of mappings and returns them.
func (t tree) items(path ...string) []tree {
	return takeAs(t, path, func(v any) (all []tree, ok bool) {
		items, ok := v.([]any)
		for _, item := range items {
			if one, is := asTree(item); is {
				all = append(all, one)
			}
		}
		return all, ok && len(all) == len(items)
	})
}

// boolean reads the words of YAML 1.1, which Ansible and k0sctl use.
func boolean(v any) (value, ok bool) {
	switch strings.ToLower(text(v)) {
	case "true", "yes", "on", "1":
		return true, true
	case "false", "no", "off", "0":
		return false, true
	}
	return false, false
}

func asTree(v any) (tree, bool) {
	switch v := v.(type) {
	case tree:
		return v, true
	case map[string]any:
		return v, true
	}
	return nil, false
}

// text returns a single value as it is written, or nothing.
func text(v any) string {
	switch v := v.(type) {
	case nil, map[string]any, map[any]any, tree, []any:
		return ""
	case time.Time:
		return v.Format(time.DateOnly)
	case float64: // of JSON, which has no other numbers
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return fmt.Sprint(v)
}

func number(v any) int {
	n, err := strconv.Atoi(text(v))
	if err != nil {
		return 0
	}
	return n
}

// texts returns a list, or the items of a text that are separated by commas.
func texts(v any) []string {
	var all []string
	items, isList := v.([]any)
	if !isList {
		for item := range strings.SplitSeq(text(v), ",") {
			items = append(items, strings.TrimSpace(item))
		}
	}
	for _, item := range items {
		if s := text(item); s != "" {
			all = append(all, s)
		}
	}
	return all
}

// rest returns the paths of all values that were not taken, except for empty ones.
func (t tree) rest(prefix string) []string {
	var all []string
	for _, key := range slices.Sorted(maps.Keys(t)) {
		all = append(all, restOf(t[key], strings.TrimPrefix(prefix+"."+key, "."))...)
	}
	return all
}

func restOf(v any, path string) []string {
	if below, ok := asTree(v); ok {
		return below.rest(path)
	}
	switch v := v.(type) {
	case nil:
		return nil
	case string:
		if v == "" {
			return nil
		}
	case []any:
		if len(v) == 0 {
			return nil
		}
	}
	return []string{path}
}
