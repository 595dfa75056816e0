// SPDX-License-Identifier: Apache-2.0

// Package draft builds new inventory files, with comments for those who continue them.
package draft

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/inventory"
)

// Draft is the content of a new inventory file.
type Draft struct {
	About    string // comment at the top, in lines
	Hosts    []Host
	Left     []Left
	Notes    []string // what the author should check
	values   map[string]any
	comments map[string]string // by paths
}

// Host is an entry of the list of hosts. Its empty fields are left out.
type Host struct {
	Name    string            `yaml:"name,omitempty"`
	Address Addresses         `yaml:"address,omitempty"`
	Roles   []inventory.Role  `yaml:"roles,omitempty,flow"`
	Region  string            `yaml:"region,omitempty"`
	Zone    string            `yaml:"zone,omitempty"`
	Rack    string            `yaml:"rack,omitempty"`
	Labels  map[string]string `yaml:"labels,omitempty,flow"`
	Taints  []string          `yaml:"taints,omitempty,flow"`
	Kubelet map[string]any    `yaml:"kubelet,omitempty,flow"`
	SSH     SSH               `yaml:"ssh,omitempty,flow"`
	Comment string            `yaml:"-"` // after the entry
}

// SSH has the settings for the connection to a host.
type SSH struct {
	Host    string `yaml:"host,omitempty"`
	Port    int    `yaml:"port,omitempty"`
	User    string `yaml:"user,omitempty"`
	Key     string `yaml:"key,omitempty"`
	Bastion string `yaml:"bastion,omitempty"` // user@host:port

	HostKey    string `yaml:"hostKey,omitempty"`
	KnownHosts string `yaml:"knownHosts,omitempty"`
	Local      bool   `yaml:"local,omitempty"`
	MachineID  string `yaml:"machineID,omitempty"`
}

// Addresses are one address of each IP family.
type Addresses []string

// MarshalYAML writes a single address without a list.
func (a Addresses) MarshalYAML() (any, error) {
	if len(a) == 1 {
		return a[0], nil
	}
	return []string(a), nil
}

// Left is something of another file that the inventory does not have.
type Left struct {
	Name   string // in the other file
	Reason string // and what to do instead; empty if it was not read
}

// Set sets a value by the keys that lead to it. A value that is empty is not set.
func (d *Draft) Set(value any, path ...string) {
	switch v := value.(type) {
	case nil:
		return
	case string:
		if v == "" {
			return
		}
	case []string:
		if len(v) == 0 {
			return
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			d.Set(v[key], append(slices.Clip(path), key)...)
		}
		return
	}
	if d.values == nil {
		d.values = make(map[string]any)
	}
	at := d.values
	for _, key := range path[:len(path)-1] {
		below, ok := at[key].(map[string]any)
		if !ok {
			below = make(map[string]any)
			at[key] = below
		}
		at = below
	}
	at[path[len(path)-1]] = value
}

// Get returns a value that was set, or nil.
func (d *Draft) Get(path ...string) any {
	var at any = d.values
	for _, key := range path {
		below, _ := at.(map[string]any)
		at = below[key]
	}
	return at
}

// remove removes a value, and what is empty without it.
func (d *Draft) remove(path ...string) {
	parent := d.values
	if len(path) > 1 {
		parent, _ = d.Get(path[:len(path)-1]...).(map[string]any)
	}
	if delete(parent, path[len(path)-1]); len(parent) == 0 && len(path) > 1 {
		d.remove(path[:len(path)-1]...)
	}
}

// Say adds a comment above a key at the top of the file.
func (d *Draft) Say(key, comment string) {
	if d.comments == nil {
		d.comments = make(map[string]string)
	}
	d.comments[key] = comment
}

// Leave adds something that is not carried over.
func (d *Draft) Leave(name, reason string) {
	if l := (Left{name, reason}); !slices.Contains(d.Left, l) {
		d.Left = append(d.Left, l)
	}
}

// Note adds something that the author should check.
func (d *Draft) Note(text string) {
	if !slices.Contains(d.Notes, text) {
		d.Notes = append(d.Notes, text)
	}
}

// ShareSSH moves what all hosts have in common in their settings for SSH to the top of the file.
func (d *Draft) ShareSSH() {
	if len(d.Hosts) == 0 {
		return
	}
	first := d.Hosts[0].SSH
	same := func(is func(SSH) bool) bool {
		return !slices.ContainsFunc(d.Hosts, func(h Host) bool { return !is(h.SSH) })
	}
	if same(func(s SSH) bool { return s.User == first.User }) {
		d.Set(first.User, "ssh", "user")
		d.each(func(s *SSH) { s.User = "" })
	}
	if same(func(s SSH) bool { return s.Port == first.Port }) && first.Port != 0 {
		d.Set(first.Port, "ssh", "port")
		d.each(func(s *SSH) { s.Port = 0 })
	}
	if same(func(s SSH) bool { return s.Key == first.Key }) {
		d.Set(first.Key, "ssh", "key")
		d.each(func(s *SSH) { s.Key = "" })
	}
	if same(func(s SSH) bool { return s.Bastion == first.Bastion }) {
		d.Set(first.Bastion, "ssh", "bastion")
		d.each(func(s *SSH) { s.Bastion = "" })
	}
}

func (d *Draft) each(change func(*SSH)) {
	for i := range d.Hosts {
		change(&d.Hosts[i].SSH)
	}
}

// Settle moves settings that an inventory cannot have from the file to Left, with the reason. It returns the faults that
// remain for the author of the file.
func (d *Draft) Settle() inventory.Faults {
	for {
		var faults inventory.Faults
		if _, err := inventory.Parse(bytes.NewReader(d.Text())); !errors.As(err, &faults) {
			return nil
		}
		removed := false
		for _, f := range faults {
			var unknown string
			if _, err := fmt.Sscanf(f.Problem, "unknown key %q", &unknown); err == nil {
				f.Path += "." + unknown
			}
			path := d.setting(f.Path)
			if path == nil || d.Get(path...) == nil {
				continue
			}
			if strings.HasPrefix(f.Hint, "remove it") { // which is done here
				f.Problem, f.Hint = "muster sets this itself", ""
			}
			d.Leave(f.Path, strings.Trim(f.Problem+"; "+f.Hint, "; ")) // without its value, which can be secret
			d.remove(path...)
			removed = true
		}
		if !removed {
			return faults
		}
	}
}

// setting returns the keys that lead to a setting of programs, the only ones that muster may refuse although another
// installer has them.
func (d *Draft) setting(path string) []string {
	top, below, _ := strings.Cut(path, ".")
	if !slices.Contains([]string{"kubelet", "scheduler", "arguments", "sysctl", "featureGates"}, top) {
		return nil
	}
	keys := []string{top}
	for at, ok := d.Get(top).(map[string]any); ok && below != ""; {
		key := ""
		for name := range at { // a name can have dots, and the fault can be below a list
			if rest, is := strings.CutPrefix(below, name); is && (rest == "" || strings.ContainsAny(rest[:1], ".[")) {
				key = name
			}
		}
		if key == "" {
			break
		}
		below = strings.TrimLeft(strings.TrimPrefix(below, key), ".")
		keys = append(keys, key)
		at, ok = at[key].(map[string]any)
	}
	return keys
}
