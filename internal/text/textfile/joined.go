// SPDX-License-Identifier: Apache-2.0

package textfile

import "strings"

// Part is one file of a directory.
type Part struct{ Name, Text string }

// partHeader separates documents of YAML. Backups contain it, so it cannot change.
const partHeader = "\n---\n# muster-file: "

// Join returns one text for the files of a directory.
func Join(parts []Part) string {
	var text strings.Builder
	for _, p := range parts {
		text.WriteString(partHeader + strings.ReplaceAll(p.Name, "\n", " ") + "\n" + p.Text)
	}
	return text.String()
}

// Split is the inverse of Join. Any other text is one part without a name.
func Split(text string) (parts []Part) {
	rest, joined := strings.CutPrefix(text, partHeader)
	if !joined {
		return []Part{{Text: text}}
	}
	for one := range strings.SplitSeq(rest, partHeader) {
		name, content, _ := strings.Cut(one, "\n")
		parts = append(parts, Part{name, content})
	}
	return parts
}
