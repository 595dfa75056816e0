// SPDX-License-Identifier: Apache-2.0

package draft

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/inventoryfile/schema"
	"github.com/muster-project/muster/internal/text/prose"
)

const (
	// width is that of comments, without their #.
	width = 78
	// longest is how long an entry of a host may be that is written in one line, and with its comment.
	longest = 110
)

// Text returns the file. Keys have the order of the documentation.
func (d *Draft) Text() []byte {
	root := mapping(d.values, schema.File)
	if len(d.Hosts) > 0 {
		root.Content = append(root.Content, scalar("hosts"), d.hostList())
	}
	for i := 0; i < len(root.Content); i += 2 {
		root.Content[i].HeadComment = comment(d.comments[root.Content[i].Value])
	}
	var out bytes.Buffer
	if d.About != "" {
		fmt.Fprintln(&out, comment(d.About))
	}
	out.Write(encode(root))
	if len(d.Notes) > 0 {
		fmt.Fprintf(&out, "\n# To check:\n# %s\n", strings.Join(d.NoteLines(width), "\n# "))
	}
	if len(d.Left) > 0 {
		out.WriteString("\n# Not carried over:\n")
		for _, line := range d.LeftLines(width) {
			fmt.Fprintf(&out, "# %s\n", line)
		}
	}
	return out.Bytes()
}

func encode(n *yaml.Node) []byte {
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	if err := enc.Encode(n); err != nil {
		panic(fmt.Sprintf("draft: encode plain values: %v", err))
	}
	return out.Bytes()
}

// comment returns the lines of a comment. Each line of the text is a paragraph.
func comment(text string) string {
	var lines []string
	for paragraph := range strings.Lines(text) {
		for _, line := range wrap(paragraph, width, "") {
			lines = append(lines, "# "+line)
		}
	}
	return strings.Join(lines, "\n")
}

// hostList returns the hosts, with their comments beside them if there is room, and otherwise above.
func (d *Draft) hostList() *yaml.Node {
	list, above := &yaml.Node{Kind: yaml.SequenceNode}, false
	for _, h := range d.Hosts {
		n := h.node()
		above = above || n.Style != yaml.FlowStyle || len(encode(n))+len(h.Comment) > longest
		list.Content = append(list.Content, n)
	}
	for i, n := range list.Content {
		text := strings.Join(strings.Fields(printable(d.Hosts[i].Comment)), " ")
		if above {
			n.HeadComment = text
		} else {
			n.LineComment = text
		}
	}
	return list
}

// LeftLines lists what is not carried over, in lines of at most so many characters as far as words allow. Names with
// the same reason share an item, and those without one are the last.
func (d *Draft) LeftLines(width int) []string {
	var lines, reasons []string
	names := make(map[string][]string)
	for _, l := range d.Left {
		if l.Reason != "" && names[l.Reason] == nil {
			reasons = append(reasons, l.Reason)
		}
		names[l.Reason] = append(names[l.Reason], l.Name)
	}
	for _, reason := range reasons {
		lines = append(lines, wrap("- "+strings.Join(names[reason], ", ")+": "+reason, width, "  ")...)
	}
	if others := names[""]; others != nil {
		lines = append(lines, wrap("- not read: "+strings.Join(others, ", "), width, "  ")...)
	}
	return lines
}

// NoteLines lists the notes in the same way.
func (d *Draft) NoteLines(width int) (lines []string) {
	for _, note := range d.Notes {
		lines = append(lines, wrap("- "+note, width, "  ")...)
	}
	return lines
}

func wrap(text string, width int, indent string) []string {
	return prose.Lines(printable(text), width, indent)
}

// printable returns a text of another file or a machine as it can be in a comment.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}

// mapping returns the keys of a section in the order of its table, and others in their own.
func mapping(values map[string]any, section string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.MappingNode}
	left := maps.Clone(values)
	add := func(key, below string) {
		n.Content = append(n.Content, scalar(key), value(left[key], below))
		delete(left, key)
	}
	for _, k := range schema.Keys()[section] {
		if _, given := left[k.Name]; given {
			add(k.Name, k.Value.Name)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(left)) {
		add(key, "none")
	}
	return n
}

func value(v any, section string) *yaml.Node {
	if below, ok := v.(map[string]any); ok {
		return mapping(below, section)
	}
	n := new(yaml.Node)
	if err := n.Encode(v); err != nil {
		return scalar(fmt.Sprint(v))
	}
	if n.Kind == yaml.SequenceNode && !slices.ContainsFunc(n.Content, func(item *yaml.Node) bool { return item.Kind != yaml.ScalarNode }) {
		n.Style = yaml.FlowStyle
	}
	return n
}

func scalar(text string) *yaml.Node {
	n := new(yaml.Node)
	n.SetString(text)
	return n
}

// node returns the entry of a host, in one line if that is not too long.
func (h Host) node() *yaml.Node {
	n := new(yaml.Node)
	if err := n.Encode(h); err != nil {
		panic(fmt.Sprintf("draft: encode plain values: %v", err))
	}
	for _, below := range n.Content {
		if below.Kind == yaml.SequenceNode {
			below.Style = yaml.FlowStyle
		}
	}
	if n.Style = yaml.FlowStyle; len(encode(n)) > longest {
		n.Style = 0
	}
	return n
}
