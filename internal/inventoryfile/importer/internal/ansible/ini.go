// SPDX-License-Identifier: Apache-2.0

package ansible

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

var (
	section = regexp.MustCompile(`(?m)^[ \t]*\[([\w.-]+)(?::(\w+))?\][ \t]*(?:#.*)?$`)
	// constant matches a string, a number or a boolean of Python, after which a comment may follow.
	constant = regexp.MustCompile(`^(?:'([^']*)'|"([^"]*)"|(0|[1-9]\d{0,8})|(True|False))\s*(?:#.*)?$`)
)

// IsINI reports whether a text has a section.
func IsINI(text string) bool { return section.MatchString(text) }

// ReadINI adds a file in the INI format.
func (inv *Inventory) ReadINI(text string) error {
	group, kind := ungrouped, "hosts"
	for i, line := range strings.Split(text, "\n") {
		var err error
		line = strings.TrimSpace(line)
		switch m := section.FindStringSubmatch(line); {
		case line == "" || line[0] == '#' || line[0] == ';':
		case m != nil:
			group, kind = m[1], cmp.Or(m[2], "hosts")
			g := inv.group(group)
			g.defined = g.defined || kind != "vars"
			if kind != "hosts" && kind != "children" && kind != "vars" {
				err = fmt.Errorf("unknown section type %q: write children or vars", kind)
			}
		case kind == "vars":
			var vars Vars
			vars, err = assignments(line)
			maps.Copy(inv.group(group).vars, vars)
		default:
			err = inv.member(group, kind == "children", line, i+1)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return nil
}

// member reads a line with a host or a child of a group.
func (inv *Inventory) member(group string, child bool, line string, number int) error {
	words, err := split(line)
	switch {
	case err != nil:
		return err
	case len(words) == 0 || words[0] == "" || child && len(words) > 1:
		return errors.New("expected one name")
	case strings.Contains(words[0], "="):
		return fmt.Errorf("a variable without a host: move it below [%s:vars]", group)
	case child:
		inv.group(words[0]).parents[group] = true
		return nil
	}
	vars, err := assignments(words[1:]...)
	if err != nil {
		return err
	}
	return inv.add(group, words[0], number, vars)
}

func assignments(words ...string) (Vars, error) {
	vars := Vars{}
	for _, word := range words {
		name, value, ok := strings.Cut(word, "=")
		if !ok {
			return nil, errors.New("expected name=value; put a value with spaces in quotes") // the word may be part of a password
		}
		vars[strings.TrimSpace(name)] = literal(strings.TrimSpace(value))
	}
	return vars, nil
}

// literal reads a value as Python does, if it can. Its lists and mappings are almost those of YAML.
func literal(s string) any {
	m := constant.FindStringSubmatch(s)
	var v any
	switch {
	case m != nil && m[3] != "":
		return digits(m[3])
	case m != nil && m[4] != "":
		return m[4] == "True"
	case m != nil:
		return m[1] + m[2]
	case strings.IndexAny(s, "[{") == 0 && !strings.HasPrefix(s, "{{") && yaml.Unmarshal([]byte(s), &v) == nil:
		return v
	}
	return s
}

// split returns the words of a line as Python's shlex does, up to a comment.
func split(line string) (words []string, err error) {
	var word []byte // nil between words
	var quote byte
	for i := 0; i < len(line) && (line[i] != '#' || quote != 0); i++ {
		switch c := line[i]; {
		case c == '\\' && i+1 < len(line) && (quote == 0 || quote == '"' && strings.IndexByte(`"\`, line[i+1]) >= 0):
			i++
			word = append(word, line[i])
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '\'' || c == '"'):
			quote, word = c, slices.Grow(word, 1)
		case quote != 0 || c != ' ' && c != '\t':
			word = append(word, c)
		case word != nil:
			words, word = append(words, string(word)), nil
		}
	}
	if quote != 0 {
		return nil, errors.New("a quote is not closed")
	}
	if word != nil {
		words = append(words, string(word))
	}
	return words, nil
}
