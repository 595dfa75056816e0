// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/inventoryfile/importer/internal/ansible"
	"github.com/muster-project/muster/inventory"
)

// terraform reads outputs: hosts by the names of the outputs, files of other installers in a text, and those for
// kubeone. Others are named without their values, which can be secret.
func (r *reading) terraform(values tree) error {
	r.kubeone(values)
	var outputs []output
	for _, name := range slices.SortedFunc(maps.Keys(values), natural) {
		o := outputNamed(name)
		o.machines = machinesOf(values[name], o.side == public)
		switch {
		case len(o.machines) > ansible.MaxHosts:
			return ansible.ErrTooManyHosts
		case o.role != "" && o.machines != nil:
			outputs = append(outputs, o)
		case slices.ContainsFunc(words(name), balancer.MatchString):
			r.Leave(name, "write a balancer of the API servers as api.endpoint, or an address that the control planes share as api.vip")
		case o.machines != nil:
			r.Leave(name, notByName)
		case o.role != "" && !strings.Contains(text(values[name]), "\n"):
			r.Leave(name, "expected addresses, or names with an address or with attributes such as private_ip")
		default:
			r.embedded(name, text(values[name]))
		}
	}
	r.machines(r.pair(outputs))
	return nil
}

const notByName = "not recognized as a node; add it to hosts if it is one"

// embedded reads an output that may be the file of another installer.
func (r *reading) embedded(name, text string) {
	defer func(source string) { r.source = source }(r.source)
	r.source += ", output " + name
	left, err := len(r.Left), errFormat
	if strings.Contains(text, "\n") {
		err = r.content(text, "")
	}
	if errors.Is(err, errFormat) {
		r.Left = r.Left[:left]
		r.Leave(name, "")
	} else if err != nil { // its text may quote a secret
		r.Leave(name, "it has an error, and may be read in part: save it with `terraform output -raw`, and import that file")
	}
}

// pair joins outputs with the private and the public addresses of the same machines.
func (r *reading) pair(outputs []output) (paired []output) {
	slices.SortStableFunc(outputs, func(a, b output) int {
		return cmp.Or(cmp.Compare(a.role, b.role), cmp.Compare(a.side, b.side), natural(a.stem, b.stem))
	})
	byStem, plain := make(map[string]int), make(map[inventory.Role]bool)
	for _, o := range outputs {
		plain[o.role] = plain[o.role] || !o.unknown
	}
	for _, o := range outputs {
		if o.unknown && o.role != inventory.Worker && plain[o.role] { // db_master_ip beside master_ip
			r.Leave(o.name, notByName)
		} else if i, known := byStem[o.stem]; !known {
			byStem[o.stem], paired = len(paired), append(paired, o)
		} else if !paired[i].join(o) {
			r.Leave(o.name, "taken for further addresses of "+paired[i].name+"; add them to hosts if they are other machines")
		}
	}
	return paired
}

// machines adds the hosts of outputs.
func (r *reading) machines(outputs []output) {
	names := make(map[string]string) // by address: several outputs can have a machine
	for _, h := range r.Hosts {
		for _, address := range append([]string{h.SSH.Host}, h.Address...) {
			names[address] = h.Name
		}
	}
	counts, bastion := make(map[inventory.Role]int), ""
	for _, o := range outputs {
		for _, m := range o.machines {
			delete(names, "")
			name, role := cmp.Or(names[m.private], names[m.public]), o.roleOf(m)
			switch {
			case m.address() == "":
				r.Leave(strings.TrimSpace(o.name+" "+m.name), "a machine has no address")
			case role == "":
				r.Leave(o.name+"."+m.name, notByName)
			case role == bastionRole && bastion != "":
				r.Leave(o.name, "only the first bastion is used")
			case role == bastionRole:
				bastion = cmp.Or(m.public, m.private)
			case name == "":
				counts[role]++
				h := r.host(cmp.Or(nodeName(m.name), numbered(role, counts[role])), m.address())
				names[m.private], names[m.public] = h.Name, h.Name
				r.machine(h.Name, m, role, o)
			case !o.anyNode:
				r.machine(name, m, role, o)
			}
		}
	}
	for i := range r.Hosts {
		r.Hosts[i].SSH.Bastion = cmp.Or(r.Hosts[i].SSH.Bastion, bastion)
	}
}

// roleOf returns the role of one of the output's machines, whose own name may tell more.
func (o output) roleOf(m machine) inventory.Role {
	own := outputNamed(m.name).role
	switch {
	case m.role != "":
		return outputNamed(m.role).role
	case o.anyNode && own != "":
		return own
	case o.role != bastionRole && slices.ContainsFunc(words(m.name), notNode.MatchString):
		return ""
	}
	return o.role
}

func (r *reading) machine(name string, m machine, role inventory.Role, o output) {
	r.Note("The hosts and their roles are guessed from the names of the outputs. muster overwrites each machine that stays in the file.")
	if o.unknown {
		r.Note("Is " + o.name + " about nodes of this cluster? Its name has a word that muster does not know.")
	}
	for _, attribute := range m.rest {
		r.Leave(o.name+".*."+attribute, "")
	}
	h := r.host(name)
	r.from(h, "output "+o.name)
	h.SSH.Host, h.Zone = cmp.Or(h.SSH.Host, m.public), cmp.Or(m.zone, h.Zone)
	if addRole(h, role); role == inventory.Etcd {
		r.etcd[name] = true
	}
}

// numbered returns the name of a host that has none.
func numbered(role inventory.Role, n int) string {
	return fmt.Sprintf("%s-%d", map[inventory.Role]string{inventory.ControlPlane: "cp", inventory.Etcd: "etcd", inventory.Worker: "w"}[role], n)
}
