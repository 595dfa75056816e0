// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/muster-project/muster/internal/inventoryfile/importer/internal/ansible"
	"github.com/muster-project/muster/internal/text/yamlerror"
)

var (
	// zeroWidth and noBreak match a line with such a character before its comment.
	zeroWidth = regexp.MustCompile(`(?m)^[^#;\n]*?([\x{200b}\x{2060}\x{feff}])`)
	noBreak   = regexp.MustCompile(`(?m)^[^#;\n]*?\x{a0}`)
	// placeholder matches what shells, templates and manuals have in place of a value.
	placeholder = regexp.MustCompile(`\$\{[^}\n]*\}|\$[A-Z][A-Z0-9_]+|\{\{[^}\n]*\}\}|<[A-Za-z][\w .-]*>|(?i:\b(change|replace)[-_]?me\b)|\b[xX]+(\.[xX]+){3}\b`)
)

// invisible returns an error for a character that changes the meaning of a text, and that its author cannot see.
func invisible(text string) error {
	lineOf := func(at []int) int { return 1 + strings.Count(text[:at[0]], "\n") }
	if at := zeroWidth.FindStringSubmatchIndex(text); at != nil {
		return fmt.Errorf("line %d has an invisible character (%U): type the line again", lineOf(at), []rune(text[at[2]:at[3]])[0])
	}
	line := yamlerror.NoBreakSpace([]byte(text))
	if at := noBreak.FindStringIndex(text); at != nil {
		if clean := strings.ReplaceAll(text, "\u00a0", " "); ansible.IsINI(clean) || sshHost.MatchString(clean) {
			line = lineOf(at)
		}
	}
	if line > 0 {
		return fmt.Errorf("line %d has %s: %s", line, yamlerror.NoBreakProblem, yamlerror.NoBreakHint)
	}
	return nil
}

func (r *reading) notePlaceholders() {
	for line := range strings.Lines(string(r.Text())) {
		values, _, _ := strings.Cut(line, "# ")
		for _, found := range placeholder.FindAllString(values, -1) {
			r.Note(found + " looks like a placeholder: replace it with its value.")
		}
	}
}
