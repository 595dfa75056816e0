// SPDX-License-Identifier: Apache-2.0

package yamlerror

import (
	"errors"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func TestLocate(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"open brace":        {"hosts:\n- {a: 1}\n- {a: 2\n- {a: 3}\n", "line 3: did not find expected ',' or '}'"},
		"in the last line":  {"hosts:\n- {a: 1}\n- {a: 2", "line 3: did not find expected ',' or '}'"},
		"open bracket":      {"a: 1\nb: [x, y\nc: 3\n", "line 2: did not find expected ',' or ']'"},
		"indentation":       {"# comment\na: 1\nb:\n  c: 2\n d: 3\ne: 4\n", "line 5: did not find expected key"},
		"key in a list":     {"a:\n  - 1\n  - 2\n  b: 3\n", "line 4: did not find expected '-' indicator"},
		"tab":               {"a: 1\nb: 2\n\tc: 3\n", "line 3: found a tab character"},
		"open quote":        {"a: 1\nb: 'x\nc: 3\n", "line 2: found unexpected end of stream"},
		"second colon":      {"a: 1\nb: c: d\ne: 4\n", "line 2: mapping values are not allowed"},
		"CRLF":              {"hosts:\r\n- {a: 1}\r\n- {a: 2\r\n- {a: 3}\r\n", "line 3: did not find"},
		"a second document": {"a: 1\n---\nb: 2\nc: {d: 3\ne: 4\n", "line 4: did not find"},
	} {
		t.Run(name, func(t *testing.T) {
			var err error
			for dec := yaml.NewDecoder(strings.NewReader(c.text)); err == nil; {
				err = dec.Decode(new(yaml.Node))
			}
			if got := Locate([]byte(c.text), err); !strings.HasPrefix(got.Error(), "yaml: "+c.want) {
				t.Errorf("%q became %q, want %q", err, got, c.want)
			}
		})
	}
}

func TestLocateKeepsOtherErrors(t *testing.T) {
	text := []byte("a: 1\nb: x\n")
	for _, err := range []error{yaml.Unmarshal(text, new(map[string]int)), errors.New("yaml: line 1: not of this text")} {
		if got := Locate(text, err); !errors.Is(got, err) {
			t.Errorf("%q became %q", err, got)
		}
	}
}
