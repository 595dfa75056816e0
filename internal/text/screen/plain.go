// SPDX-License-Identifier: Apache-2.0

package screen

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// colour matches the colour codes of terminals. They mean nothing in a report,
// and are removed rather than escaped.
var colour = regexp.MustCompile(`\x1b\[[0-9;]*m`)

// Plain returns text that a terminal displays and does not interpret: control
// characters and invalid bytes are escaped as in JSON. Line feeds and tabs stay.
func Plain(s string) string {
	if isPlain(s) {
		return s
	}
	s = strings.ReplaceAll(colour.ReplaceAllString(s, ""), "\r\n", "\n")
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case r == '\r':
			b.WriteString(`\r`)
		case interpreted(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteString(s[:size])
		}
		s = s[size:]
	}
	return b.String()
}

func isPlain(s string) bool { return utf8.ValidString(s) && strings.IndexFunc(s, interpreted) < 0 }

// interpreted reports whether a terminal interprets a character rather than
// displaying it. Characters that change the direction of writing make a line read
// as something else.
func interpreted(r rune) bool {
	return r != '\n' && r != '\t' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r))
}

// Line returns plain text on one line.
func Line(s string) string { return strings.Join(strings.Fields(Plain(s)), " ") }
