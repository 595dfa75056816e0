// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"k8s.io/apimachinery/pkg/api/validate/content"
)

// Containerd is what the file adds to the configuration of the container runtime.
type Containerd struct {
	DropIns  []Attachment       // later ones take precedence
	Runtimes map[string]Runtime // by the name of their RuntimeClass
}

// Runtime is a handler of containerd whose program is on the host. It has one of its fields.
type Runtime struct {
	Binary string // path of a program with the command line of runc
	Type   string // of a shim, such as io.containerd.runsc.v1
}

// RuntimeLabel returns the label of the nodes that have a runtime. Its value is "true".
func RuntimeLabel(name string) string { return "runtime.muster/" + name }

var shimType = regexp.MustCompile(`^([a-z0-9-]+\.){2,}v[0-9]+$`)

func (c *Containerd) keys() []key {
	return []key{
		{"dropIns", field(&c.DropIns, (*reader).dropIns), "", "TOML files in containerd's configuration format, version 3; later files take precedence"},
		{"runtimes", namedSections("containerd.runtimes", &c.Runtimes, (*reader).handlers), "", "more runtimes, by the name of their RuntimeClass"},
	}
}

func (r *reader) dropIns(v value) []Attachment { return r.attachments(v, dropIn) }

func (r *reader) handlers(v value) map[string]Runtime {
	all := map[string]Runtime{}
	r.entries(v, "runtimes", "crun: {binary: /usr/bin/crun}", func(name string, v value) { all[name] = r.handler(name, v) })
	return orNil(all)
}

func (r *Runtime) keys() []key {
	return []key{
		{"binary", field(&r.Binary, (*reader).lastingPath), "", "path of a runc-compatible runtime, such as /usr/bin/crun"},
		{"type", field(&r.Type, (*reader).shimType), "", "containerd runtime type, such as io.containerd.runsc.v1, instead of binary"},
	}
}

func (r *reader) shimType(v value) string {
	s := r.text(v)
	if s != "" && !shimType.MatchString(s) {
		r.fault(v.path, "write it as io.containerd.runsc.v1", "invalid shim type %q", s)
	}
	return s
}

func (r *reader) handler(name string, v value) Runtime {
	var h Runtime
	r.section(v, h.keys())
	switch {
	case len(content.IsDNS1123Label(name)) > 0:
		r.fault(v.path, "use letters a-z, digits and -", "invalid runtime name %q", name)
	case slices.Contains([]string{MusterShim, "muster-pod", Runc}, name):
		r.fault(v.path, "choose another name", "every node has the runtime %s", name)
	case r.clean(v.path) && (h.Binary == "") == (h.Type == ""):
		r.fault(v.path, "other settings belong into containerd.dropIns", "a runtime needs exactly one of binary and type")
	}
	return h
}

// tomlTable is a TOML table with keys that only containerd knows.
type tomlTable = map[string]any

func parseTOML(text string) (t tomlTable, err error) {
	err = toml.Unmarshal([]byte(text), &t)
	if at, is := errors.AsType[*toml.DecodeError](err); is {
		line, _ := at.Position()
		err = fmt.Errorf("line %d: %w", line, err)
	}
	return t, err
}

// dropIn returns what is wrong with a drop-in. containerd checks its values on the hosts.
func dropIn(text []byte) (problem, hint string) {
	t, err := parseTOML(string(text))
	if err != nil {
		return "is invalid: " + err.Error(), ""
	}
	if t["version"] != int64(3) {
		return "does not have `version = 3`", "in that version, runtimes are below plugins.\"io.containerd.cri.v1.runtime\""
	}
	grpc, _ := t["grpc"].(tomlTable)
	switch {
	case t["root"] != nil:
		return "sets root", "write dataDirs: {containerd: ...}"
	case t["imports"] != nil:
		return "sets imports", "list each file in containerd.dropIns"
	case t["state"] != nil, grpc["address"] != nil, strings.Contains(fmt.Sprint(t["disabled_plugins"]), "cri"):
		return "sets state or grpc.address, or disables CRI", "remove that: the kubelet depends on them"
	}
	return "", ""
}

// TOML returns the runtimes and all drop-ins as one drop-in.
func (c Containerd) TOML() ([]byte, error) {
	all := tomlTable{"version": 3}
	for name, r := range c.Runtimes {
		handler := tomlTable{"runtime_type": r.Type}
		if r.Binary != "" {
			handler = tomlTable{"runtime_type": "io.containerd.runc.v2", "options": tomlTable{"BinaryName": r.Binary, "SystemdCgroup": true}}
		}
		all = over(all, tomlTable{"plugins": tomlTable{"io.containerd.cri.v1.runtime": tomlTable{"containerd": tomlTable{"runtimes": tomlTable{name: handler}}}}})
	}
	for _, file := range c.DropIns {
		t, err := parseTOML(file.Text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file.Path, err)
		}
		all = over(all, t)
	}
	return toml.Marshal(all)
}

// Program returns the path of the runtime's program, or the name of its shim
// (containerd, pkg/shim, BinaryName).
func (r Runtime) Program() string {
	if parts := strings.Split(r.Type, "."); len(parts) > 1 {
		return "containerd-shim-" + strings.Join(parts[len(parts)-2:], "-")
	}
	return r.Binary
}

// Runtimes returns the names of the runtimes that the file has for any host, sorted.
func (i Inventory) Runtimes() []string {
	names := slices.Collect(maps.Keys(i.Settings.Setup.Containerd.Runtimes))
	for _, h := range i.Hosts {
		names = slices.AppendSeq(names, maps.Keys(h.Setup.Containerd.Runtimes))
	}
	for _, p := range i.Pools {
		names = slices.AppendSeq(names, maps.Keys(p.Template.Setup.Containerd.Runtimes))
	}
	slices.Sort(names)
	return slices.Compact(names)
}
