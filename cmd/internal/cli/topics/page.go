// SPDX-License-Identifier: Apache-2.0

package topics

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/yuin/goldmark/ast"
	extension "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/util"

	"github.com/muster-project/muster/internal/text/prose"
)

// page turns Markdown into plain text. Only code may be wider than the terminal, so that it can be copied.
type page struct {
	manual Manual
	file   string
	source []byte
}

func children(n ast.Node) (all []ast.Node) {
	for c := n.FirstChild(); c != nil; c = c.NextSibling() {
		all = append(all, c)
	}
	return all
}

func (p page) blocks(all []ast.Node, indent string) string {
	var texts []string
	for _, n := range all {
		if text := p.block(n, indent); text != "" {
			texts = append(texts, text)
		}
	}
	return strings.Join(texts, "\n")
}

func (p page) block(n ast.Node, indent string) string {
	switch n := n.(type) {
	case *ast.HTMLBlock: // comments for generators
		return ""
	case *ast.Heading:
		title := p.inline(n)
		line := []string{"=", "-", "."}[min(n.Level, 3)-1]
		return fold("", title) + strings.Repeat(line, min(len(title), prose.Width)) + "\n"
	case *ast.FencedCodeBlock, *ast.CodeBlock:
		return indented(indent+"    ", string(n.Lines().Value(p.source)))
	case *ast.Blockquote:
		return p.blocks(children(n), indent+"  ")
	case *ast.List:
		return p.list(n, indent)
	case *extension.Table:
		return p.table(n, indent)
	}
	return fold(indent, p.inline(n))
}

func (p page) list(l *ast.List, indent string) string {
	var out strings.Builder
	for i, item := range children(l) {
		marker := indent + "- "
		if l.IsOrdered() {
			marker = fmt.Sprintf("%s%d. ", indent, l.Start+i)
		}
		if i > 0 && !l.IsTight {
			out.WriteString("\n")
		}
		inner := strings.Repeat(" ", len(marker))
		out.WriteString(marker + strings.TrimPrefix(p.blocks(children(item), inner), inner))
	}
	return out.String()
}

// table returns each row as its first cell with the others below it, as cells have whole sentences.
func (p page) table(t *extension.Table, indent string) string {
	rows := children(t)
	heads := children(rows[0])
	var out strings.Builder
	for _, row := range rows[1:] {
		cells := children(row)
		margin := indent + "  "
		for i, cell := range cells {
			head, text := p.inline(heads[i]), p.inline(cell)
			if head != "" && text != "" && (i > 0 && len(heads) > 2 || beginsWithNumber.MatchString(text)) {
				text = head + ": " + text
			}
			out.WriteString(fold(margin, text))
			margin = indent + "      "
		}
	}
	return out.String()
}

// beginsWithNumber matches a cell that means nothing without the heading of its column.
var beginsWithNumber = regexp.MustCompile(`^[\d,]+( |$)`)

func (p page) inline(parent ast.Node) string {
	var out strings.Builder
	for _, n := range children(parent) {
		switch n := n.(type) {
		case *ast.Text:
			if n.IsRaw() {
				out.Write(n.Value(p.source))
			} else {
				out.Write(util.ResolveEntityNames(util.UnescapePunctuations(n.Value(p.source))))
			}
			if n.SoftLineBreak() || n.HardLineBreak() {
				out.WriteString(" ")
			}
		case *ast.CodeSpan:
			out.WriteString("`" + p.inline(n) + "`")
		case *ast.AutoLink:
			out.Write(n.URL(p.source))
		case *ast.Link:
			out.WriteString(p.inline(n) + " (" + p.target(string(n.Destination)) + ")")
		default:
			out.WriteString(p.inline(n))
		}
	}
	return out.String()
}

// target returns the command that shows the destination of a link, or the destination if it is not in the manual.
func (p page) target(destination string) string {
	file, section, _ := strings.Cut(destination, "#")
	topic, is := p.manual[cmp.Or(file, p.file)]
	switch {
	case strings.Contains(destination, "://"):
		return destination
	case !is:
		return path.Join("docs", destination) // in the source tree
	}
	return "`" + strings.TrimSpace("muster help "+topic+" "+section) + "`"
}

func fold(indent, text string) string {
	if text == "" {
		return ""
	}
	return indented(indent, prose.Fill(strings.ReplaceAll(text, "\n", " "), prose.Width-len(indent)))
}

func indented(indent, text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		out.WriteString(strings.TrimRight(indent+line, " \n") + "\n")
	}
	return out.String()
}
