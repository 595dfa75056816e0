// SPDX-License-Identifier: Apache-2.0

package document

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// Headline is a row of the table at the top of the file.
type Headline struct {
	What, Peer string
	Ratio      float64 // muster's value divided by the peer's
}

const headlineHeader = "| | beside | muster / peer |\n|---|---|---|\n"

// withHeadlines replaces the rows that link to a section. A file without the table is returned as it is.
func withHeadlines(file, section string, headlines []Headline) string {
	before, rest, found := strings.Cut(file, headlineHeader)
	if !found {
		return file
	}
	title, _, _ := strings.Cut(strings.TrimPrefix(section, "## "), "\n")
	link := "(#" + strings.ReplaceAll(strings.ToLower(title), " ", "-") + ")"
	own := func(line string) bool { return strings.HasPrefix(line, "| [") && strings.Contains(line, link) }
	lines := strings.Split(rest, "\n")
	at := max(0, slices.IndexFunc(lines, func(line string) bool { return own(line) || line == "" }))
	var rows []string
	for _, h := range headlines {
		decimals := min(6, max(0, 1-int(math.Floor(math.Log10(h.Ratio))))) // two significant digits
		rows = append(rows, fmt.Sprintf("| [%s]%s | %s | **%.*f** |", h.What, link, h.Peer, decimals, h.Ratio))
	}
	return before + headlineHeader + strings.Join(slices.Insert(slices.DeleteFunc(lines, own), at, rows...), "\n")
}
