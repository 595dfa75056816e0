// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/inventoryfile/shape"
	"github.com/muster-project/muster/internal/text/nearest"
)

// Addon is an add-on that the cluster has.
type Addon struct {
	Name string // in package catalogue
	// Options has the values of each option; nil if the add-on has no options.
	Options map[string][]string
}

// Addon returns the add-on with the name, and whether it is switched on.
func (i Inventory) Addon(name string) (Addon, bool) {
	for _, a := range i.Addons {
		if a.Name == name {
			return a, true
		}
	}
	return Addon{}, false
}

// WithoutAddon returns the inventory with an add-on switched off.
func (i Inventory) WithoutAddon(name string) Inventory {
	i.Addons = slices.DeleteFunc(slices.Clone(i.Addons), func(a Addon) bool { return a.Name == name })
	if len(i.Addons) == 0 {
		i.Addons = nil
	}
	return i
}

// hasByDefault reports whether the cluster has an add-on that its file does not name. Other pod networks enforce
// NetworkPolicies themselves.
func (i Inventory) hasByDefault(a catalogue.Addon) bool {
	return a.Default && i.Network.CNI != CustomCNI
}

// needsLocalPath reports whether the add-on logs would lose its data with each pod, unless local-path provides a volume.
func (i Inventory) needsLocalPath() bool {
	logs, on := i.Addon(catalogue.Logs)
	return on && len(logs.Options["storageClass"]) == 0
}

// addDefaultAddons switches on the add-ons that the file does not name, and that the cluster has by default or needs.
func (f *file) addDefaultAddons(disabled []Addon) {
	for _, known := range catalogue.All() {
		a := defaults(known)
		switch {
		case slices.ContainsFunc(slices.Concat(f.inv.Addons, disabled), func(named Addon) bool { return named.Name == a.Name }):
			continue
		case a.Name == catalogue.LocalPath && f.inv.needsLocalPath():
			a.Options["default"] = []string{"false"} // the cluster may have another default StorageClass
			f.impliesLocalPath = true
		case !f.inv.hasByDefault(known):
			continue
		}
		f.inv.Addons = append(f.inv.Addons, a)
	}
	slices.SortFunc(f.inv.Addons, func(a, b Addon) int { return cmp.Compare(a.Name, b.Name) })
}

// addons reads a list of names, or a mapping of names to options.
func (r *reader) addons(v value) []Addon {
	var all []Addon
	if follow(v.node).Kind == yaml.MappingNode {
		read := make(map[string]func(value))
		for _, known := range catalogue.All() {
			read[known.Name] = func(v value) {
				if a, on := r.addon(v, known); on {
					all = append(all, a)
				} else {
					r.disabled = append(r.disabled, a)
				}
			}
		}
		r.mapping(v, read)
	} else {
		r.list(v, func(v value) { all = r.addonName(v, all) })
	}
	slices.SortFunc(all, func(a, b Addon) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// addonName reads an add-on without options.
func (r *reader) addonName(v value, to []Addon) []Addon {
	name := r.text(v)
	known, ok := catalogue.Find(name)
	switch {
	case name == "":
	case known.Entry != "":
		r.elsewhere(v, known)
	case !ok:
		hint := "add-ons: " + strings.Join(listed(), ", ")
		if near := nearest.One(name, catalogue.Names()); near != "" {
			hint = fmt.Sprintf("did you mean %q?", near)
		}
		r.fault(v.path, hint, "%q is not an add-on", name)
	case slices.ContainsFunc(to, func(a Addon) bool { return a.Name == name }):
		r.fault(v.path, "remove it", "add-on %q is given twice", name)
	default:
		return append(to, defaults(known))
	}
	return to
}

// listed returns the add-ons that the entry addons can have.
func listed() []string {
	return slices.DeleteFunc(catalogue.Names(), func(name string) bool {
		known, _ := catalogue.Find(name)
		return known.Entry != ""
	})
}

// elsewhere reports an add-on that another entry of the file switches on.
func (r *reader) elsewhere(v value, known catalogue.Addon) {
	r.fault(v.path, "remove it here", "%s is switched on by another entry, such as `%s`", known.Name, known.Entry)
}

func defaults(known catalogue.Addon) Addon {
	a := Addon{Name: known.Name}
	for _, o := range known.Options {
		if a.Options == nil {
			a.Options = make(map[string][]string)
		}
		a.Options[o.Name] = slices.Clone(o.Default)
	}
	return a
}

// EnabledKey is the key beside the options of an add-on that switches it off and keeps them.
const EnabledKey = "enabled"

// addon reads the options of an add-on, and whether it is switched on.
func (r *reader) addon(v value, known catalogue.Addon) (Addon, bool) {
	a, n, on := defaults(known), follow(v.node), true
	switch {
	case known.Entry != "":
		r.elsewhere(v, known)
	case isNull(n):
	case n.Kind != yaml.MappingNode:
		r.fault(v.path, fmt.Sprintf("write it as addons: [%s], or %s: {} beside add-ons with options", known.Name, known.Name), "expected options, found %s", describe(n))
	case !known.HasKeys() && len(n.Content) > 0:
		r.fault(v.path, fmt.Sprintf("write %s: {}", known.Name), "the add-on has no options")
	default:
		read := make(map[string]func(value))
		if known.HasKeys() {
			read[EnabledKey] = func(v value) {
				if b, ok := r.boolean(v); ok {
					on = b
				}
			}
		}
		for _, o := range known.Options {
			read[o.Name] = func(v value) { a.Options[o.Name] = r.option(v, o) }
		}
		r.mapping(v, read)
		r.needed(v, known, a)
	}
	return a, on
}

// needed reports options that need others, which have no value.
func (r *reader) needed(v value, known catalogue.Addon, a Addon) {
	if !r.clean(v.path) {
		return
	}
	for _, o := range known.Options {
		for _, other := range o.Needs {
			if len(a.Options[o.Name]) > 0 && len(a.Options[other]) == 0 {
				r.fault(v.path, "add "+other, "%s without %s", o.Name, other)
			}
		}
	}
}

// option reads the values of an option.
func (r *reader) option(v value, o catalogue.Option) []string {
	if o.Boolean {
		if b, ok := r.boolean(v); ok {
			return []string{strconv.FormatBool(b)}
		}
		return nil
	}
	var values []string
	one := func(v value) {
		s := r.text(v)
		if s == "" {
			return
		}
		if problem, hint := o.Check(s); problem != "" {
			if u, err := url.Parse(s); err == nil && u.User != nil {
				s = u.Redacted()
			}
			s, _, _ = strings.Cut(s, "\n") // the other lines may be a private key
			r.fault(v.path, hint, "%q %s", s, problem)
			return
		}
		values = append(values, s)
	}
	if o.List {
		if r.list(v, one); len(values) == 0 && r.clean(v.path) {
			r.fault(v.path, "remove the key or give it a value", "empty")
		}
	} else {
		one(v)
	}
	return values
}

// normalAddons has the options of each add-on in the normal form.
func (i *Inventory) normalAddons() any {
	normal := make(map[string]map[string]any)
	for _, known := range catalogue.All() {
		a, on := i.Addon(known.Name)
		if !on && (i.hasByDefault(known) || known.Name == catalogue.LocalPath && i.needsLocalPath()) {
			normal[known.Name] = map[string]any{EnabledKey: false}
		}
		if !on || i.hasByDefault(known) || known.Entry != "" {
			continue
		}
		normal[a.Name] = make(map[string]any)
		for _, o := range known.Options {
			switch values := a.Options[o.Name]; {
			case len(values) == 0:
			case o.List:
				normal[a.Name][o.Name] = slices.Clone(values)
			case o.Boolean:
				normal[a.Name][o.Name] = values[0] == "true"
			default:
				normal[a.Name][o.Name] = values[0]
			}
		}
	}
	return unlessEmpty(normal)
}

// addonsShape is a list of names, or a mapping of names to options.
func addonsShape() shape.Value {
	byName := func() (all []shape.Key) {
		for _, name := range listed() {
			known, _ := catalogue.Find(name)
			all = append(all, shape.Key{Name: name, Value: shape.EitherOf(optionsShape(known), shape.One(shape.Nothing)), About: known.About})
		}
		return all
	}
	return shape.EitherOf(shape.ListOf(shape.OneOf(listed()...)), shape.Value{Kind: shape.Section, Name: "addons", Keys: byName})
}

func optionsShape(known catalogue.Addon) shape.Value {
	if !known.HasKeys() {
		return shape.Value{Kind: shape.Section, Name: "none", Keys: func() []shape.Key { return nil }}
	}
	all := []shape.Key{{Name: EnabledKey, Value: shape.One(shape.Boolean), Default: "true", About: "false switches the add-on off, and keeps its options"}}
	for _, o := range known.Options {
		k := shape.Key{Name: o.Name, Value: shape.One(shape.Single), Default: strings.Join(o.Default, ", ")}
		if o.List {
			k.Value = shape.ListOf(k.Value)
		}
		all = append(all, k)
	}
	return shape.Value{Kind: shape.Section, Name: "addons." + known.Name, Keys: func() []shape.Key { return all }}
}
