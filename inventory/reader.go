// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/text/nearest"
)

// value is a YAML node together with its path in the file.
type value struct {
	path string
	node *yaml.Node
}

// reader walks the file's nodes. It records every fault, and the line of every
// path that it has seen, so that later checks can refer to the file.
type reader struct {
	faults Faults
	lines  map[string]int
	// mappings has the functions for the known keys of each mapping, by its path.
	mappings map[string]map[string]func(value)
	// keyless are the paths where a mapping belongs and another value is.
	keyless []string
	// dir has the files that the inventory refers to; if it is empty, they are not read.
	dir   string
	files sources
	// hosts are those of the file if ranges or base files changed the list, and ranges the faults of ranges, whose
	// paths are as users see them.
	hosts       []hostEntry
	ranges      Faults
	spreadHosts int // hosts of ranges so far
	// version is that of Kubernetes, as it is written.
	version string
	placed  placedAddresses
	// disabled are the add-ons with `enabled: false`.
	disabled []Addon
	fields   map[string]map[string]any // see known
	attached map[string]string         // content of attachments, by path
}

// fault records a fault at the line of the path, or of the nearest path above it
// that the file has.
func (r *reader) fault(path, hint, problem string, args ...any) {
	r.faults = append(r.faults, Fault{Path: path, Line: r.line(path), Problem: fmt.Sprintf(problem, args...), Hint: hint})
}

func (r *reader) line(path string) int {
	for path != "" {
		if n, ok := r.lines[path]; ok {
			return n
		}
		path = path[:max(strings.LastIndexAny(path, ".["), 0)]
	}
	return r.lines[""]
}

// given reports whether the file has a value at the path, valid or not.
func (r *reader) given(path string) bool {
	_, ok := r.lines[path]
	return ok
}

// follow resolves an alias. YAML has no aliases of aliases.
func follow(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// mapping reads a mapping by the function of each key. An unknown key is a fault.
func (r *reader) mapping(v value, read map[string]func(value)) {
	n := follow(v.node)
	if n.Kind != yaml.MappingNode {
		r.keyless = append(r.keyless, v.path)
		r.fault(v.path, "known keys: "+keys(read), "expected a mapping, found %s", describe(n))
		return
	}
	r.mappings[v.path] = read
	r.pairs(v, func(key string, at *yaml.Node, item value) {
		f, ok := read[key]
		if !ok {
			r.unknownKey(v.path, key, at.Line, read)
			r.readNearest(v, key, item, read)
			return
		}
		f(item)
	})
}

// readNearest reads a misspelt key as the one that it resembles, so that faults
// in its value are reported in the same run.
func (r *reader) readNearest(v value, key string, item value, read map[string]func(value)) {
	near := nearest.One(key, slices.Collect(maps.Keys(read)))
	if near == "" || slices.ContainsFunc(follow(v.node).Content, func(n *yaml.Node) bool { return follow(n).Value == near }) {
		return
	}
	path := child(v.path, near)
	r.lines[path] = r.lines[item.path]
	read[near](value{path, item.node})
}

// pairs calls f for each key and value of a mapping, and reports duplicate keys.
func (r *reader) pairs(v value, f func(key string, at *yaml.Node, item value)) {
	content := follow(v.node).Content
	seen := map[string]int{}
	for i := 0; i+1 < len(content); i += 2 {
		k := follow(content[i])
		if k.Kind != yaml.ScalarNode {
			r.faults = append(r.faults, Fault{Path: v.path, Line: content[i].Line, Problem: "expected a key, found " + describe(k)})
			continue
		}
		if line, again := seen[k.Value]; again {
			r.faults = append(r.faults, Fault{Path: v.path, Line: content[i].Line,
				Problem: fmt.Sprintf("key %q is given twice", k.Value), Hint: fmt.Sprintf("the first one is on line %d", line-r.files[r.files.index(line)].first+1)})
			continue
		}
		seen[k.Value] = content[i].Line
		path := child(v.path, k.Value)
		r.lines[path] = content[i].Line
		f(k.Value, content[i], value{path, content[i+1]})
	}
}

func (r *reader) unknownKey(path, key string, line int, read map[string]func(value)) {
	known := slices.Sorted(maps.Keys(read))
	hint := "known keys: " + strings.Join(known, ", ")
	if len(known) > 50 {
		hint = fmt.Sprintf("none of the %d known keys is similar", len(known))
	}
	if instead := loginHint(key); instead != "" && (read["ssh"] != nil || read["knownHosts"] != nil) {
		hint = instead
	} else if near := nearest.One(key, known); near != "" {
		hint = fmt.Sprintf("did you mean %q?", near)
	}
	r.faults = append(r.faults, Fault{Path: path, Line: line, Problem: fmt.Sprintf("unknown key %q", key), Hint: hint})
}

// loginHint says what replaces a key that other tools have for the login.
func loginHint(key string) string {
	switch strings.ToLower(strings.ReplaceAll(key, "_", "")) {
	case "password", "pass":
		return "remove it: `muster ssh-setup` asks for the password once and installs your key"
	case "sudo", "become":
		return "remove it: muster uses sudo for any user but root"
	case "sudopassword", "becomepassword", "becomepass":
		return "remove it: muster prompts for the sudo password, or reads --sudo-password-file"
	}
	return ""
}

// list reads a sequence, item by item. An empty value is an empty list.
func (r *reader) list(v value, read func(value)) {
	n := follow(v.node)
	if isNull(n) {
		return
	}
	if n.Kind != yaml.SequenceNode {
		form := "[a, b]"
		if n.Kind == yaml.ScalarNode && !strings.Contains(n.Value, "\n") {
			form = "[" + n.Value + "]"
		}
		r.fault(v.path, "write it as "+form, "expected a list, found %s", describe(n))
		return
	}
	for i, item := range n.Content {
		path := fmt.Sprintf("%s[%d]", v.path, i)
		r.lines[path] = item.Line
		read(value{path, item})
	}
}

// oneOrList reads a sequence item by item, or a single value.
func (r *reader) oneOrList(v value, read func(value)) {
	if follow(v.node).Kind == yaml.SequenceNode {
		r.list(v, read)
	} else {
		read(v)
	}
}

// text reads a scalar as it is written, so that 1.36 stays "1.36".
func (r *reader) text(v value) string {
	n := follow(v.node)
	if n.Kind != yaml.ScalarNode {
		r.fault(v.path, "", "expected a single value, found %s", describe(n))
		return ""
	}
	if isNull(n) || n.Value == "" {
		r.fault(v.path, "remove the key or give it a value", "empty")
		return ""
	}
	return n.Value
}

func (r *reader) boolean(v value) (b, ok bool) {
	s, hint := r.text(v), ""
	switch strings.ToLower(s) {
	case "":
		return false, false
	case "true":
		return true, true
	case "false":
		return false, true
	case "yes", "on":
		hint = "write true"
	case "no", "off":
		hint = "write false"
	}
	r.fault(v.path, hint, "%q is neither true nor false", s)
	return false, false
}

func (r *reader) port(v value) int {
	s := r.text(v)
	if s == "" {
		return 0
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 || n > 65535 {
		r.fault(v.path, "a port is a number from 1 to 65535", "%q is not a port", s)
		return 0
	}
	return n
}

// number reads a whole number above 0.
func (r *reader) number(v value) int {
	s := r.text(v)
	if s == "" {
		return 0
	}
	n, err := strconv.ParseUint(s, 10, 31)
	if err != nil || n == 0 {
		r.fault(v.path, "", "%q is not a whole number above 0", s)
		return 0
	}
	return int(n)
}

// seconds reads a duration of whole seconds, at least one.
func (r *reader) seconds(v value) time.Duration {
	s := r.text(v)
	if s == "" {
		return 0
	}
	d, err := time.ParseDuration(s)
	switch {
	case err != nil:
		hint := "write it as 90s or 5m"
		if _, err := strconv.ParseUint(s, 10, 31); err == nil {
			hint = fmt.Sprintf("write %ss for seconds", s)
		}
		r.fault(v.path, hint, "%q is not a duration", s)
	case d < time.Second || d%time.Second != 0:
		r.fault(v.path, "write it as 90s or 5m", "%q is not a number of whole seconds above 0", s)
	default:
		return d
	}
	return 0
}

// The shortest and the longest validity of a certificate. Kubernetes' programs read a
// renewed one within five minutes, and kubelets' are backdated by as much.
const (
	minValidity = 10 * time.Minute
	maxValidity = 365 * 24 * time.Hour
)

func (r *reader) validity(v value) time.Duration {
	d := r.seconds(v)
	const hint = "write a duration from 10m to 8760h, a year"
	switch {
	case d != 0 && d < minValidity:
		r.fault(v.path, hint, "%q is too short", follow(v.node).Value)
	case d > maxValidity:
		r.fault(v.path, hint, "%q is too long", follow(v.node).Value)
	default:
		return d
	}
	return 0
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

func describe(n *yaml.Node) string {
	switch {
	case n.Kind == yaml.MappingNode:
		return "a mapping"
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case isNull(n):
		return "nothing"
	}
	return fmt.Sprintf("the value %q", n.Value)
}

// child is the path of a key. Keys with dots or slashes, as labels have, are quoted.
func child(path, key string) string {
	if strings.ContainsFunc(key, func(c rune) bool { return !isWord(c) }) || key == "" {
		return fmt.Sprintf("%s[%q]", path, key)
	}
	if path == "" {
		return key
	}
	return path + "." + key
}

func isWord(c rune) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '_'
}

func keys(read map[string]func(value)) string {
	return strings.Join(slices.Sorted(maps.Keys(read)), ", ")
}
