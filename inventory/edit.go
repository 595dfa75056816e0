// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/catalogue"
)

// SetAddon returns the text of an inventory file in dir with an add-on switched on or off. All other lines stay as they
// are, and so do comments, base files and the options of the add-on.
// The error is that of ParseIn if the file has faults.
func SetAddon(text []byte, dir, name string, on bool) ([]byte, error) {
	if crlf, lf := []byte("\r\n"), []byte("\n"); bytes.Contains(text, crlf) && bytes.Count(text, crlf) == bytes.Count(text, lf) {
		changed, err := SetAddon(bytes.ReplaceAll(text, crlf, lf), dir, name, on)
		return bytes.ReplaceAll(changed, lf, crlf), err
	}
	before, options, err := parseWithOptions(text, dir)
	if err != nil {
		return nil, err
	}
	if _, is := before.Addon(name); is == on {
		return text, nil
	}
	if known, _ := catalogue.Find(name); known.Entry != "" {
		return nil, fmt.Errorf("%s is switched on and off by an entry of its own: write `%s`, or remove it", name, known.Entry)
	}
	before = before.WithoutAddon(name)
	for _, changed := range addonEdits(text, name, on, before.Addons) {
		after, kept, err := parseWithOptions(changed, dir)
		lost := slices.ContainsFunc(options, func(a Addon) bool {
			return !slices.ContainsFunc(kept, func(b Addon) bool { return reflect.DeepEqual(a, b) })
		})
		if _, is := after.Addon(name); err == nil && is == on && !lost && reflect.DeepEqual(after.WithoutAddon(name), before) {
			return changed, nil
		}
	}
	return nil, fmt.Errorf("muster cannot edit a file with this layout: write `addons: [%s]` into it, or remove the add-on there", name)
}

// parseWithOptions is ParseIn, and also returns the add-ons whose options are not the defaults,
// whether they are switched on or off.
func parseWithOptions(text []byte, dir string) (Inventory, []Addon, error) {
	r, f, err := read(bytes.NewReader(text), dir)
	if err != nil {
		return Inventory{}, nil, err
	}
	inv := f.inventory().in(dir)
	if f.impliesLocalPath { // no entry of the file switches it on
		inv = inv.WithoutAddon(catalogue.LocalPath)
	}
	return inv, slices.DeleteFunc(slices.Concat(inv.Addons, r.disabled), func(a Addon) bool {
		known, _ := catalogue.Find(a.Name)
		return reflect.DeepEqual(a, defaults(known))
	}), nil
}

// addonEdits returns texts with an add-on switched on or off, that which changes least first. Which of them are right
// depends on the base file: lists replace its list, and mappings are joined with its mapping.
func addonEdits(text []byte, name string, on bool, others []Addon) [][]byte {
	root, fault := document(text)
	if fault != nil || root.Style&yaml.FlowStyle != 0 || root.Column != 1 {
		return nil
	}
	if !bytes.HasSuffix(text, []byte("\n")) {
		text = append(slices.Clip(text), '\n')
	}
	lines := bytes.SplitAfter(text, []byte("\n"))
	from, to, found := entry(root, lines, "addons")
	var all [][]byte
	add := func(entry []byte) {
		all = append(all, slices.Concat(bytes.Join(lines[:from], nil), entry, bytes.Join(lines[to:], nil)))
	}
	if found {
		for _, edit := range []func([]byte, string, bool) ([]byte, error){editEntry, markEntry} {
			old := bytes.Join(lines[from:to], nil)
			if edited, err := edit(old, name, on); err == nil {
				add(withComments(edited, old))
			}
		}
	}
	_, _, hasBase := entry(root, lines, "from")
	if found && !hasBase {
		return all // other forms would lose comments
	}
	for _, key := range []string{"kubernetes", "cluster", "from"} { // which have one line each
		if _, after, is := entry(root, lines, key); is && !found {
			from, to, found = after, after, true
		}
	}
	var names []string
	for _, a := range others {
		if known, _ := catalogue.Find(a.Name); known.Entry == "" && !known.Default {
			names = append(names, a.Name)
		}
	}
	if on {
		add(fmt.Appendf(nil, "addons: [%s]\n", name))
		add(fmt.Appendf(nil, "addons: {%s: {}}\n", name))
		names = append(names, name)
	} else {
		add(fmt.Appendf(nil, "addons: {%s: null}\n", name))
	}
	add(fmt.Appendf(nil, "addons: [%s]\n", strings.Join(names, ", ")))
	add(fmt.Appendf(nil, "addons: {%s: {%s: %t}}\n", name, EnabledKey, on))
	return all
}

// entry returns the lines of a key at the top of the file and of its value. Empty lines after
// them, and comments that are not indented, belong to the next entry.
func entry(root *yaml.Node, lines [][]byte, key string) (from, to int, found bool) {
	i := slices.IndexFunc(root.Content, func(n *yaml.Node) bool { return n.Value == key && n.Column == 1 })
	if i < 0 {
		return 0, 0, false
	}
	from, to = root.Content[i].Line-1, len(lines)
	if i+2 < len(root.Content) {
		to = root.Content[i+2].Line - 1
	}
	for to > from+1 {
		if line := bytes.TrimSpace(lines[to-1]); len(line) > 0 && lines[to-1][0] != '#' {
			break
		}
		to--
	}
	return from, to, true
}

// withComments returns an edited entry, followed by the comments of the old one that it lacks.
func withComments(edited, old []byte) []byte {
	var doc yaml.Node
	if yaml.Unmarshal(old, &doc) != nil {
		return edited
	}
	for nodes := []*yaml.Node{&doc}; len(nodes) > 0; nodes = slices.Concat(nodes[0].Content, nodes[1:]) {
		for line := range strings.Lines(nodes[0].HeadComment + "\n" + nodes[0].LineComment + "\n" + nodes[0].FootComment) {
			if line = strings.TrimSpace(line); !bytes.Contains(edited, []byte(line)) {
				edited = fmt.Appendln(edited, line)
			}
		}
	}
	return edited
}

// editEntry changes the text of the entry addons. Without any add-on nothing is left of it.
func editEntry(text []byte, name string, on bool) ([]byte, error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return nil, err
	}
	list := doc.Content[0].Content[1]
	size := 1 // nodes of an add-on
	if list.Kind == yaml.MappingNode {
		size = 2
	}
	i := slices.IndexFunc(list.Content, func(n *yaml.Node) bool { return n.Value == name })
	switch {
	case i >= 0 && size == 2 && len(follow(list.Content[i+1]).Content) > 0: // with options, which stay
		options := list.Content[i+1]
		at := keyIndex(options, EnabledKey)
		if !on || at < 0 || options.Kind != yaml.MappingNode {
			return nil, fmt.Errorf("add-on %s has options", name)
		}
		options.Content = slices.Delete(options.Content, at, at+2)
	case !on || i >= 0: // with a null, which removes it from those of the base file
		if i < 0 {
			return nil, fmt.Errorf("add-on %s is not in the text", name)
		}
		if list.Content = slices.Delete(list.Content, i, i+size); len(list.Content) == 0 {
			return nil, nil
		}
	case isNull(list): // there may be a comment after the key
		return bytes.Replace(text, []byte(":"), fmt.Appendf(nil, ": [%s]", name), 1), nil
	default:
		list.Content = append(list.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: name})
		if size == 2 {
			list.Content = append(list.Content, &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle})
		}
	}
	return encodeEntry(&doc)
}

// markEntry writes EnabledKey for an add-on into the text of the entry addons. A list becomes a mapping.
func markEntry(text []byte, name string, on bool) ([]byte, error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return nil, err
	}
	at := doc.Content[0].Content[1]
	if known, _ := catalogue.Find(name); known.Default {
		asMapping(at)
	}
	for _, key := range []string{name, EnabledKey} {
		if at.Kind != yaml.MappingNode {
			return nil, fmt.Errorf("expected the key %s, found %s", key, describe(at))
		}
		if keyIndex(at, key) < 0 {
			at.Content = append(at.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle})
		}
		at = at.Content[keyIndex(at, key)+1]
	}
	*at = yaml.Node{Kind: yaml.ScalarNode, Value: strconv.FormatBool(on), LineComment: at.LineComment}
	return encodeEntry(&doc)
}

// asMapping turns a list of add-ons, or an empty value, into a mapping of these add-ons without options.
func asMapping(addons *yaml.Node) {
	if addons.Kind != yaml.SequenceNode && !isNull(addons) {
		return
	}
	names := addons.Content
	addons.Kind, addons.Tag, addons.Value, addons.Content = yaml.MappingNode, "", "", nil
	for _, name := range names {
		options := &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle, LineComment: name.LineComment}
		name.LineComment = ""
		addons.Content = append(addons.Content, name, options)
	}
}

func encodeEntry(doc *yaml.Node) ([]byte, error) {
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	err := enc.Encode(doc)
	return out.Bytes(), err
}
