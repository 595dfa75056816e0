// SPDX-License-Identifier: Apache-2.0

package main

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// unbroken matches a word, or a command in backticks with what adjoins it. A line break in either would
// be pasted with it.
var unbroken = regexp.MustCompile("(?:`(?:'[^'\n]*'|[^`\n])*`|\\S)+")

// wrap breaks a line so that it fits; what follows the first part is indented
// further.
func wrap(indent, line string) string {
	var lines strings.Builder
	for i, part := range fold(line, width-len(indent)-2) {
		if i > 0 {
			part = "  " + part
		}
		lines.WriteString(strings.TrimRight(indent+part, " ") + "\n")
	}
	return lines.String()
}

// paragraph breaks a text into lines that a terminal shows whole, without an indent or a last newline.
func paragraph(text string) string { return strings.Join(fold(text, width), "\n") }

// fold breaks a line between words.
func fold(line string, width int) []string {
	lines := []string{""}
	for _, word := range unbroken.FindAllString(line, -1) {
		switch last := &lines[len(lines)-1]; {
		case *last == "":
			*last = word
		case utf8.RuneCountInString(*last+" "+word) <= width:
			*last += " " + word
		default:
			lines = append(lines, word)
		}
	}
	return lines
}

// foldWords breaks the lines of a text between words, and indents what follows a break. Unlike fold it
// keeps other white space, and with 0 columns all of the text.
func foldWords(text string, columns int) string {
	if columns == 0 {
		return text
	}
	var out strings.Builder
	for line := range strings.Lines(text) {
		indent := strings.Repeat(" ", len(line)-len(strings.TrimLeft(line, " "))+2)
		used, end := 0, 0
		for _, at := range unbroken.FindAllStringIndex(line, -1) {
			gap, word := line[end:at[0]], line[at[0]:at[1]]
			size := utf8.RuneCountInString(word)
			if used += len(gap) + size; used > columns && used-size > len(indent) {
				gap, used = "\n"+indent, len(indent)+size
			}
			out.WriteString(gap + word)
			end = at[1]
		}
		out.WriteString(line[end:])
	}
	return out.String()
}
