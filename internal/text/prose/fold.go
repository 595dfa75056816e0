// SPDX-License-Identifier: Apache-2.0

// Package prose formats text for people: lines that fit a terminal, counts, ages and sizes.
package prose

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// Width is the usual width of a terminal.
const Width = 80

// unbroken matches a word, or a command in backticks with what adjoins it. A line break in either would
// be pasted with it.
var unbroken = regexp.MustCompile("(?:`(?:'[^'\n]*'|[^`\n])*`|\\S)+")

// command matches a line that is pasted as a whole.
var command = regexp.MustCompile(`^ +(muster|kubectl) `)

// fold breaks one line between words, and writes indent after each break.
func fold(line string, columns int, indent string) string {
	var out strings.Builder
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
	return out.String() + line[end:]
}

// Fold breaks the lines of a text, and indents what follows a break. It keeps other white space,
// and with 0 columns all of the text.
func Fold(text string, columns int) string {
	if columns == 0 {
		return text
	}
	var out strings.Builder
	for line := range strings.Lines(text) {
		if command.MatchString(line) {
			out.WriteString(line)
			continue
		}
		out.WriteString(fold(line, columns, strings.Repeat(" ", len(line)-len(strings.TrimLeft(line, " "))+2)))
	}
	return out.String()
}

// Lines fills lines with the words of a text. All but the first begin with indent.
func Lines(text string, columns int, indent string) []string {
	return strings.Split(fold(strings.Join(unbroken.FindAllString(text, -1), " "), columns, indent), "\n")
}

// Fill is Lines as one text, without an indent or a last newline.
func Fill(text string, columns int) string { return strings.Join(Lines(text, columns, ""), "\n") }

// Paragraph is Fill for the usual width.
func Paragraph(text string) string { return Fill(text, Width) }

// Wrap returns whole lines of the usual width after an indent. All but the first are indented further.
func Wrap(indent, text string) string {
	return strings.TrimRight(indent+strings.Join(Lines(text, Width-len(indent)-2, ""), "\n  "+indent), " ") + "\n"
}
