// SPDX-License-Identifier: Apache-2.0

package ansible

import (
	"fmt"
	"regexp"
	"strings"
)

// vault begins an encrypted file or value.
const vault = "$ANSIBLE_VAULT"

// reference matches an expression that is only the name of a variable.
var reference = regexp.MustCompile(`\{\{\s*(\w+)\s*\}\}`)

// maxReferences ends a variable that refers to itself.
const maxReferences = 100

// Evaluate returns a copy of a variable in which references to others are replaced, and the names of these.
// ok is false if it has any other expression, or is encrypted.
func Evaluate(vars Vars, name string) (value any, used []string, ok bool) {
	e := evaluator{vars: vars}
	value = e.value(vars[name])
	return value, e.used, !e.failed
}

type evaluator struct {
	vars   Vars
	used   []string
	failed bool
}

func (e *evaluator) value(v any) any {
	switch v := v.(type) {
	case string:
		return e.text(v)
	case []any:
		list := make([]any, len(v))
		for i, item := range v {
			list[i] = e.value(item)
		}
		return list
	case Vars:
		mapping := make(Vars, len(v))
		for key, item := range v {
			mapping[fmt.Sprint(e.text(key))] = e.value(item)
		}
		return mapping
	}
	return v
}

func (e *evaluator) text(s string) any {
	if s != "" && reference.FindString(s) == s {
		return e.lookup(s)
	}
	s = reference.ReplaceAllStringFunc(s, func(expression string) string { return fmt.Sprint(e.lookup(expression)) })
	e.failed = e.failed || strings.Contains(s, "{{") || strings.Contains(s, "{%") || strings.HasPrefix(s, vault)
	return s
}

func (e *evaluator) lookup(expression string) any {
	name := reference.FindStringSubmatch(expression)[1]
	if e.used = append(e.used, name); e.vars[name] == nil || len(e.used) > maxReferences {
		e.failed = true
		return nil
	}
	return e.value(e.vars[name])
}
