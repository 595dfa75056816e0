// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// maxHosts bounds the hosts of an inventory. Kubernetes supports 5000 nodes.
const maxHosts = 10000

// numberRange matches a range of numbers, such as [001-400].
var numberRange = regexp.MustCompile(`\[([0-9]+)-([0-9]+)\]`)

// numbers are the numbers of a range, in their order.
type numbers struct {
	first, count int
	width        int // with leading zeros
}

func (n numbers) text(i int) string { return fmt.Sprintf("%0*d", n.width, n.first+i) }

// parseNumbers reads the numbers at both ends of a range. hint is what to write instead.
func parseNumbers(first, last string) (n numbers, problem, hint string) {
	a, errFirst := strconv.Atoi(first)
	b, errLast := strconv.Atoi(last)
	padded := func(s string) bool { return len(s) > 1 && s[0] == '0' }
	n = numbers{first: a, count: b - a + 1}
	if len(first) == len(last) {
		n.width = len(first)
	}
	switch {
	case errFirst != nil || errLast != nil || n.count > maxHosts:
		return numbers{}, fmt.Sprintf("has more than %d numbers", maxHosts), ""
	case b < a:
		return numbers{}, "ends before it begins", fmt.Sprintf("write [%s-%s]", last, first)
	case n.width == 0 && (padded(first) || padded(last)):
		width := max(len(first), len(last))
		return numbers{}, "has numbers of different lengths", fmt.Sprintf("write [%0*d-%0*d]", width, a, width, b)
	}
	return n, "", ""
}

// spreader makes single hosts of an entry with a range.
type spreader struct {
	name   string // with the range
	count  int    // of hosts
	faults Faults
	// texts are the values that differ from host to host.
	texts map[*yaml.Node][]string
	// seen are the values that were read, and varies the mappings and lists that have different ones below them.
	// Anchored values can be in several places, and contain themselves.
	seen, varies map[*yaml.Node]bool
}

// spread returns the hosts of an entry: one for each number of the range in its name, or the entry itself. An entry
// whose ranges are at fault is the first host only, so that the faults of its other values are found, too.
func (r *reader) spread(entry *yaml.Node, path string) []*yaml.Node {
	name := nameOf(entry)
	found := numberRange.FindAllStringSubmatch(name, -1)
	if len(found) == 0 {
		return []*yaml.Node{entry}
	}
	s := spreader{name: name, texts: make(map[*yaml.Node][]string), seen: make(map[*yaml.Node]bool), varies: make(map[*yaml.Node]bool)}
	at := value{child(path, "name"), follow(entry).Content[keyIndex(follow(entry), "name")+1]}
	n, problem, hint := parseNumbers(found[0][1], found[0][2])
	s.count = n.count
	r.spreadHosts += n.count
	switch {
	case len(found) > 1:
		s.fault(at, "write an entry for each rack or row, with one range each", "%q has %d ranges", name, len(found))
	case problem != "":
		s.fault(at, hint, "%q %s", name, problem)
	case r.spreadHosts > maxHosts:
		s.fault(at, "", "the file has more than %d hosts", maxHosts)
	}
	if known := s.faults; len(known) > 0 {
		s.count = 1
		s.mapping(value{path, entry})
		s.faults = known
	} else {
		s.mapping(value{path, entry})
	}
	if len(s.faults) > 0 {
		r.ranges = append(r.ranges, s.faults...)
		s.count = 1
	}
	hosts := make([]*yaml.Node, s.count)
	for i := range hosts {
		hosts[i] = s.host(entry, i, make(map[*yaml.Node]*yaml.Node))
	}
	return hosts
}

func (s *spreader) fault(at value, hint, problem string, args ...any) {
	s.faults = append(s.faults, Fault{Path: at.path, Line: follow(at.node).Line, Problem: fmt.Sprintf(problem, args...), Hint: hint})
}

// mapping finds the values of an entry that differ from host to host.
func (s *spreader) mapping(entry value) {
	content := follow(entry.node).Content
	for i := 0; i+1 < len(content); i += 2 {
		key := follow(content[i]).Value
		v := value{child(entry.path, key), content[i+1]}
		if key == "address" {
			s.addresses(v)
		} else {
			s.values(v)
		}
	}
}

// values finds ranges in a value and in those below it.
func (s *spreader) values(v value) {
	n := follow(v.node)
	if s.seen[n] {
		return
	}
	s.seen[n] = true
	if n.Kind == yaml.ScalarNode && numberRange.MatchString(n.Value) {
		s.texts[n] = s.each(v, n.Value)
	}
	for i, below := range n.Content {
		if n.Kind == yaml.SequenceNode || i%2 == 1 && !isContent(v.path, n.Content[i-1]) {
			s.values(value{v.path, below})
		}
	}
}

// isContent reports whether a key has the text of a file, in which [0-9] is no range.
func isContent(entry string, key *yaml.Node) bool {
	return strings.HasSuffix(entry, ".files") && key.Value == "content"
}

// each returns a text for each host. All ranges in it are counted side by side.
func (s *spreader) each(v value, text string) []string {
	texts := slices.Repeat([]string{text}, s.count)
	for _, found := range numberRange.FindAllStringSubmatch(text, -1) {
		n, problem, hint := parseNumbers(found[1], found[2])
		if problem != "" {
			s.fault(v, hint, "%q %s", text, problem)
		} else if n.count != s.count {
			s.fault(v, fmt.Sprintf("write [%s-%s]", n.text(0), n.text(s.count-1)), "%q has %d numbers for the %d hosts %s", text, n.count, s.count, s.name)
		}
		for i := range texts {
			texts[i] = strings.Replace(texts[i], found[0], n.text(i), 1)
		}
	}
	return texts
}

// addresses reads the address of an entry, or one of each IP family.
func (s *spreader) addresses(v value) {
	n := follow(v.node)
	if n.Kind != yaml.SequenceNode {
		s.address(v)
		return
	}
	for i, below := range n.Content {
		s.address(value{fmt.Sprintf("%s[%d]", v.path, i), below})
	}
}

// address reads addresses: the first and the last one, or a text with a range of numbers.
func (s *spreader) address(v value) {
	n := follow(v.node)
	first, last, _ := strings.Cut(n.Value, "-")
	if found := numberRange.FindStringSubmatch(n.Value); found != nil {
		texts := s.each(v, n.Value)
		s.texts[n] = texts
		first = texts[0]
		if _, err := netip.ParseAddr(texts[len(texts)-1]); err != nil && len(s.faults) == 0 {
			s.fault(v, s.asRange(first), "%s is not a valid address", texts[len(texts)-1])
		}
		return
	}
	a, err := netip.ParseAddr(strings.TrimSpace(first))
	if err != nil || n.Kind != yaml.ScalarNode {
		return // which is a fault of one address, too
	}
	all := following(a, s.count)
	b, err := netip.ParseAddr(strings.TrimSpace(last))
	switch {
	case last == "":
		s.fault(v, s.asRange(first), "one address for the %d hosts %s", s.count, s.name)
	case err != nil || len(all) < s.count || all[s.count-1] != b.String():
		s.fault(v, s.asRange(first), "%s does not have an address for each of the %d hosts %s", n.Value, s.count, s.name)
	}
	s.texts[n] = all
}

// asRange suggests the addresses of the hosts.
func (s *spreader) asRange(first string) string {
	a, err := netip.ParseAddr(strings.TrimSpace(first))
	if all := following(a, s.count); err == nil && len(all) == s.count {
		return fmt.Sprintf("write %s-%s", all[0], all[len(all)-1])
	}
	return "write the first and the last address, as 10.0.0.21-10.0.0.60"
}

// following returns as many addresses as there are from the first on, at most count.
func following(a netip.Addr, count int) []string {
	var all []string
	for ; a.IsValid() && len(all) < count; a = a.Next() {
		all = append(all, a.String())
	}
	return all
}

// differs reports whether a value is not the same for all hosts.
func (s *spreader) differs(n *yaml.Node) bool {
	known, is := s.varies[n]
	if is {
		return known
	}
	s.varies[n] = false // until the values below it are known, of which it may be one
	s.varies[n] = s.texts[n] != nil || slices.ContainsFunc(n.Content, func(below *yaml.Node) bool { return s.differs(follow(below)) })
	return s.varies[n]
}

// host returns a value for one of the hosts. made are the nodes that this host has of its own.
func (s *spreader) host(n *yaml.Node, i int, made map[*yaml.Node]*yaml.Node) *yaml.Node {
	target := follow(n)
	if !s.differs(target) {
		return n
	}
	if made[target] != nil {
		return made[target]
	}
	own := new(yaml.Node)
	*own = *target
	made[target] = own
	own.Anchor, own.Content = "", slices.Clone(target.Content)
	if texts := s.texts[target]; texts != nil {
		own.Value = texts[i]
	}
	for at, below := range own.Content {
		own.Content[at] = s.host(below, i, made)
	}
	return own
}
