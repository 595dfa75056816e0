// SPDX-License-Identifier: Apache-2.0

// Package topics searches the manual, and prints its pages for a terminal.
package topics

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"

	"github.com/muster-project/muster/docs"
	"github.com/muster-project/muster/internal/text/nearest"
)

// Index is the topic that lists the others.
const Index = "topics"

// Manual has the name of each page's topic, by the path of the page.
type Manual map[string]string

// New names the pages by their files. A page with the name of a command gets the suffix "-guide".
func New(commands []string) Manual {
	files, _ := fs.Glob(docs.Pages, "*.md") // the pattern is valid
	m := Manual{}
	for _, file := range files {
		m[file] = strings.TrimSuffix(file, ".md")
		if slices.Contains(commands, m[file]) {
			m[file] += "-guide"
		}
	}
	m["README.md"] = Index
	return m
}

// Names returns the topics of all pages, sorted.
func (m Manual) Names() []string { return slices.Sorted(maps.Values(m)) }

// Has reports whether a topic is the name of a page, or leads to one.
func (m Manual) Has(topic string) bool { return m.place(topic) != "" }

// place returns the page of a topic, with the anchor of its section if it is only a part of the page, or "".
func (m Manual) place(topic string) string {
	for file, name := range m {
		if name == topic || "docs/"+file == topic {
			return file
		}
	}
	return cmp.Or(moved()[topic], synonyms()[topic])
}

// Text returns a page, or with a section only that one. A part of the section's heading is enough.
// The topic and the section together may also be the words of a topic, or the whole heading of a section on any page.
func (m Manual) Text(topic, section string) (string, error) {
	topic, section = strings.ToLower(topic), anchor(section)
	words := strings.TrimSpace(topic + " " + section)
	place := cmp.Or(m.place(words), m.place(anchor(words)))
	if place == "" && m.Has(topic) {
		file, _, _ := strings.Cut(m.place(topic), "#")
		place = file + "#" + section
	}
	if place == "" {
		place = m.heading(anchor(words))
	}
	if place == "" {
		return "", m.unknown(topic)
	}
	file, section, _ := strings.Cut(place, "#")
	return m.render(file, section)
}

// heading returns the first page that has a heading, with the heading's anchor, or "".
func (m Manual) heading(name string) string {
	for _, file := range slices.Sorted(maps.Keys(m)) {
		if _, _, anchors, err := m.parse(file); err == nil && name != "" && slices.Contains(anchors, name) {
			return file + "#" + name
		}
	}
	return ""
}

// unknown returns an error that names a similar topic, unless the manual has the word.
func (m Manual) unknown(topic string) error {
	hint := ""
	if near := nearest.One(topic, slices.Concat(m.Names(), slices.Sorted(maps.Keys(synonyms())))); near != "" && len(search(m.sections(), topic)) == 0 {
		hint = "did you mean " + near + "? "
	}
	return fmt.Errorf("unknown command or topic %q: %s`muster help %s` lists the topics", topic, hint, Index)
}

// parse returns the blocks of a page, and for each block its anchor if it is a heading.
func (m Manual) parse(file string) (p page, blocks []ast.Node, anchors []string, err error) {
	source, err := docs.Pages.ReadFile(file)
	if err != nil {
		return page{}, nil, nil, err
	}
	p = page{m, file, source}
	blocks = children(goldmark.New(goldmark.WithExtensions(extension.Table)).Parser().Parse(text.NewReader(source)))
	anchors = make([]string, len(blocks))
	for i, b := range blocks {
		if level(b) > 0 {
			anchors[i] = anchor(p.inline(b))
		}
	}
	return p, blocks, anchors, nil
}

func (m Manual) render(file, section string) (string, error) {
	p, blocks, anchors, err := m.parse(file)
	if err != nil {
		return "", err
	}
	if section == "" {
		return p.blocks(blocks, ""), nil
	}
	first := slices.Index(anchors, section)
	if first < 0 {
		first = slices.IndexFunc(anchors, func(a string) bool { return strings.Contains(a, section) })
	}
	if first < 0 {
		return "", fmt.Errorf("topic %s has no section %q; it has %s", m[file], section, strings.Join(strings.Fields(strings.Join(anchors, " ")), ", "))
	}
	end := first + 1
	for end < len(blocks) && (level(blocks[end]) == 0 || level(blocks[end]) > level(blocks[first])) {
		end++
	}
	return p.blocks(blocks[first:end], ""), nil
}

// level returns that of a heading, or 0 for other blocks.
func level(n ast.Node) int {
	if h, is := n.(*ast.Heading); is {
		return h.Level
	}
	return 0
}

var punctuation = regexp.MustCompile(`[^\w -]`)

// anchor returns the name by which links refer to a heading.
func anchor(heading string) string {
	return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}
