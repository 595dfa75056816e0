// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// maxFiles is how many files an inventory may be made of.
const maxFiles = 8

// source is one of the files of an inventory.
type source struct {
	name  string // path from the working directory; empty for the inventory's own file
	dir   string // where its relative paths begin, from the directory of the own file; empty for that
	first int    // number of its first line
}

// sources are the files of an inventory: its own, its base file, the base file of that, and so on. Their lines are
// numbered through, as positions of go/token are, so that the line of a node tells its file.
type sources []source

// index returns the file of a line.
func (s sources) index(line int) int {
	for i := len(s) - 1; i > 0; i-- {
		if line >= s[i].first {
			return i
		}
	}
	return 0
}

// position returns the file of a line, and the line in it. 0 stands for the whole file.
func (s sources) position(line int) (name string, in int) {
	if i := s.index(line); i > 0 {
		return s[i].name, line - s[i].first + 1
	}
	return "", line
}

// text describes a line in a sentence.
func (s sources) text(line int) string {
	name, in := s.position(line)
	switch {
	case name != "":
		return fmt.Sprintf("%s, line %d", name, in)
	case len(s) > 1:
		return fmt.Sprintf("line %d of the cluster's own file", in)
	}
	return fmt.Sprintf("line %d", in)
}

// beside returns the path of a file to which an inventory refers. Relative paths begin at the directory of the file
// that they are written in, and those that it returns at that of the inventory's own file.
func (r *reader) beside(v value, name string) string {
	dir := r.files[r.files.index(follow(v.node).Line)].dir
	if dir == "" || name == "" || path.IsAbs(name) || strings.HasPrefix(name, "~/") {
		return name
	}
	return path.Join(dir, name)
}

// withBases returns the root of an inventory whose own file has this root and number of lines, joined with those of
// its base files. ok is false if one of them could not be read.
func (r *reader) withBases(root *yaml.Node, lines int) (joined *yaml.Node, ok bool) {
	chain := []*yaml.Node{root}
	next := lines + 1 // the YAML library reports some faults on the line after the last
	for r.dir != "" {
		from, given := r.top(chain[len(chain)-1], "from")
		if !given {
			break
		}
		file, ok := r.base(from, next)
		if !ok {
			return nil, false
		}
		data, err := os.ReadFile(file.name)
		if err != nil {
			r.fault("from", "a relative path is resolved from the directory of this file", "%v", err)
			return nil, false
		}
		base, ok := r.readBase(file, data)
		if !ok {
			return nil, false
		}
		chain = append(chain, base)
		next += mostLines(data) + 1
	}
	return r.joinFiles(chain), true
}

// mostLines returns how many lines a file has at most. YAML has other line breaks than \n, too.
func mostLines(data []byte) int {
	count := 1
	for _, c := range string(data) {
		if strings.ContainsRune("\n\r\u0085\u2028\u2029", c) {
			count++
		}
	}
	return count
}

// readBase returns the root of a base file.
func (r *reader) readBase(file source, data []byte) (base *yaml.Node, ok bool) {
	r.files = append(r.files, file)
	base, fault := typed(data)
	if fault != nil {
		fault.Line = max(fault.Line, 1) + file.first - 1
		r.faults = append(r.faults, *fault)
		return nil, false
	}
	shift(base, file.first-1)
	if base.Kind != yaml.MappingNode {
		r.faults = append(r.faults, Fault{Line: base.Line, Problem: "expected a mapping, found " + describe(base)})
		return nil, false
	}
	if version, given := r.top(base, "apiVersion"); given {
		r.apiVersion(version) // which that of the own file would hide
	}
	return base, true
}

// top returns the value of a key at the top of a file.
func (r *reader) top(root *yaml.Node, key string) (v value, given bool) {
	if i := keyIndex(root, key); i >= 0 {
		r.lines[key] = root.Content[i].Line
		return value{key, root.Content[i+1]}, true
	}
	return value{}, false
}

// base returns the file that an entry `from` names, whose first line gets a number.
func (r *reader) base(from value, first int) (file source, ok bool) {
	name := r.text(from)
	if name == "" {
		return source{}, false
	}
	name = r.beside(from, name)
	file = source{name: inDir(r.dir, name), dir: path.Dir(name), first: first}
	if i := slices.IndexFunc(r.files, func(s source) bool { return s.name == file.name }); i >= 0 {
		r.fault("from", "remove one of these entries", "%s is a base file of itself", file.name)
		return source{}, false
	}
	if len(r.files) == maxFiles {
		r.fault("from", "join some of them", "more than %d files, each of which is the base of the one before", maxFiles)
		return source{}, false
	}
	return file, true
}

// shift adds to the lines of a node and of all below it.
func shift(n *yaml.Node, lines int) {
	n.Line += lines
	for _, below := range n.Content {
		shift(below, lines)
	}
}

// keyIndex returns the index of a key in the content of a mapping, or -1.
func keyIndex(mapping *yaml.Node, key string) int {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if k := follow(mapping.Content[i]); mapping.Kind == yaml.MappingNode && k.Kind == yaml.ScalarNode && k.Value == key {
			return i
		}
	}
	return -1
}
