// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"bytes"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Standalone returns the text of an inventory that needs no base file: that of the file itself or, if it has a base
// file, the normal form of both. Relative paths begin at dir, the directory of the file. The error is that of ParseIn.
func Standalone(text []byte, dir string) ([]byte, error) {
	r, f, err := read(bytes.NewReader(text), dir)
	if err != nil || len(r.files) == 1 {
		return text, err
	}
	return Marshal(f.inventory()), nil
}

// Explain returns the normal form of an inventory file with a comment at each value: the file and line that have it, or
// "default". The file has this text and name, and is in dir. several reports whether it has a base file. The error is
// that of ParseIn, and so are relative paths.
func Explain(text []byte, dir, name string) (normal []byte, several bool, err error) {
	r, f, err := read(bytes.NewReader(text), dir)
	if err != nil {
		return nil, false, err
	}
	o := origins{r, name, make(map[string]string)}
	for _, h := range f.hosts {
		o.hosts["hosts/"+h.Name] = h.path
	}
	for _, p := range f.pools {
		o.hosts["pools/"+p.Name] = p.template.path
	}
	var root yaml.Node
	if err := root.Encode(f.inventory().in(dir).normal()); err != nil {
		return nil, false, fmt.Errorf("encode the inventory: %w", err)
	}
	o.mapping(&root, "")
	return encode(&root), len(r.files) > 1, nil
}

// origins finds the places of values.
type origins struct {
	*reader
	own   string            // the inventory's own file
	hosts map[string]string // paths of hosts and pools, by hosts/NAME and pools/NAME
}

// mapping comments the values of a mapping of the normal form.
func (o origins) mapping(n *yaml.Node, path string) {
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, v := n.Content[i], n.Content[i+1]
		at := child(path, key.Value)
		switch {
		case at == "hosts", at == "pools":
			for _, host := range v.Content {
				o.mapping(host, o.hosts[at+"/"+nameOf(host)])
			}
		case v.Kind == yaml.MappingNode && len(v.Content) > 0:
			o.mapping(v, at)
		case v.Kind == yaml.SequenceNode && v.Style&yaml.FlowStyle == 0:
			key.LineComment = o.origin(at)
		default:
			v.LineComment = o.origin(at)
		}
	}
}

// origin returns the place of a value.
func (o origins) origin(path string) string {
	for _, form := range forms(path) {
		if line, ok := o.lineOf(form); ok {
			file, in := o.files.position(line)
			if file == "" {
				file = o.own
			}
			return fmt.Sprintf("%s:%d", file, in)
		}
	}
	return "default"
}

// lineOf returns the line of a value, or that of a text or a list which stands for the mapping that has it.
func (o origins) lineOf(path string) (line int, ok bool) {
	if line, ok := o.lines[path]; ok {
		return line, true
	}
	for path != "" {
		path = path[:max(strings.LastIndexAny(path, ".["), 0)]
		if line, ok := o.lines[path]; ok {
			return line, o.mappings[path] == nil
		}
	}
	return 0, false
}

// forms returns the paths at which a value of the normal form may be written, that which precedes first. Hosts and
// bastions inherit settings for SSH.
func forms(path string) []string {
	all := []string{path}
	host, key, isSSH := strings.Cut(path, ".ssh.")
	if !isSSH {
		return all
	}
	for _, section := range []string{host + ".ssh.", "ssh."} {
		for rest := key; ; {
			all = append(all, section+rest)
			if rest == "keys" || strings.HasSuffix(rest, ".keys") {
				all = append(all, section+strings.TrimSuffix(rest, "s"))
			}
			below, isBastion := strings.CutPrefix(rest, "bastion.")
			if !isBastion {
				break
			}
			rest = below
		}
	}
	return all
}
