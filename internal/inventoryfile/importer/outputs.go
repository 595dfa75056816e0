// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/inventory"
)

// Words in the names of Terraform's outputs and of machines.
var (
	word     = regexp.MustCompile(`(?i:control[-_]?planes?|load[-_]?balancers?|(ip)?v[46]|k[038]s|ec2|ips)|[A-Z]?[a-z]+|[A-Z]+|\d+`)
	balancer = regexp.MustCompile(`^([ena]?lb|loadbalancer|haproxy|endpoint|api|vip)s?$`)
	notNode  = regexp.MustCompile(`^([ena]?lb|loadbalancer|haproxy|vip|router|gateway|gw|nat|dns|nameserver|nfs|vpn|firewall|proxy|bastion|jump(host|box)?|subnet|netmask|ipmi|bmc|windows)s?$`)
	outside  = regexp.MustCompile(`^(public|external|floating|elastic|[ef]ip)s?$`)
	inside   = regexp.MustCompile(`^(private|internal)s?$`)
	filler   = regexp.MustCompile(`^(ip|(ip)?v4|addr(ess|esses)?|k[038]s|kube|kubernetes|cluster|ec2|vm|instance|server|host|machine|list|map|all|info|detail|pool|group|node)s?$`)
)

// words returns those of a name, in lower case.
func words(name string) []string {
	all := word.FindAllString(name, -1)
	for i, w := range all {
		all[i] = strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(w))
	}
	return all
}

// singular returns "worker" for workers and workernodes.
func singular(w string) string { return strings.TrimSuffix(strings.TrimSuffix(w, "s"), "node") }

// bastionRole is that of an output, and of no host.
const bastionRole inventory.Role = "bastion"

// roleOf returns the role that a word stands for. sure is false if it has other meanings, as in ingress_controller.
func roleOf(w string) (role inventory.Role, sure bool) {
	switch singular(w) {
	case "controlplane", "master":
		return inventory.ControlPlane, true
	case "controller", "cp":
		return inventory.ControlPlane, false
	case "etcd":
		return inventory.Etcd, true
	case "worker":
		return inventory.Worker, true
	case "agent":
		return inventory.Worker, false
	case "bastion", "jump", "jumphost", "jumpbox":
		return bastionRole, true
	}
	return "", false
}

// side is which addresses of machines an output has, in the order of preference.
type side int

const (
	private side = iota
	unstated
	public
	ipv6
)

// output is one that has machines.
type output struct {
	name     string
	role     inventory.Role // empty if the name does not tell
	anyNode  bool           // the name has only "node", which may include control planes
	unknown  bool           // the name has a word that tells nothing, as in gpu_workers and db_master
	stem     string         // the same for outputs about the same machines
	side     side
	machines []machine
}

// outputNamed returns what the name of an output tells.
func outputNamed(name string) output {
	o, all := output{name: name, side: unstated}, words(name)
	var sure, other bool
	for _, w := range all {
		role, certain := roleOf(w)
		switch {
		case role != "":
			other = other || o.role != "" && o.role != role
			o.role, sure, o.stem = role, sure || certain, singular(w)+o.stem
		case balancer.MatchString(w), notNode.MatchString(w), w == "virtual":
			other = true
		case strings.HasSuffix(w, "v6"):
			o.side = ipv6
		case outside.MatchString(w):
			o.side = max(o.side, public)
		case inside.MatchString(w):
			if o.side == unstated {
				o.side = private
			}
		case !filler.MatchString(w):
			o.stem += "-" + w
			if len(w) > 1 && w[0] > '9' {
				o.unknown, other = true, other || o.role != "" // worker_storage_ips are something of workers
			}
		}
	}
	if o.role == "" && (slices.Contains(all, "node") || slices.Contains(all, "nodes")) {
		o.role, o.anyNode = inventory.Worker, true
	}
	if other || o.unknown && !sure {
		o.role = ""
	}
	return o
}

// machine is what an output has about a machine.
type machine struct {
	name, private, public, zone, role string
	rest                              []string // the names of its other attributes
}

func (m machine) address() string { return cmp.Or(m.private, m.public) }

// join adds the addresses of another output about the same machines, if they match one by one.
func (o *output) join(other output) bool {
	if len(o.machines) != len(other.machines) || other.side == ipv6 {
		return false
	}
	joined := slices.Clone(o.machines)
	for i, m := range other.machines {
		to := &joined[i]
		switch {
		case m.address() == to.private, m.address() == to.public:
		case m.name != to.name, to.public != "", other.side == o.side, m.private != "" && m.public != "":
			return false
		default:
			to.public = m.address()
		}
		to.rest, to.role = slices.Concat(to.rest, m.rest), cmp.Or(to.role, m.role)
		to.name, to.public, to.zone = cmp.Or(to.name, m.name), cmp.Or(to.public, m.public), cmp.Or(to.zone, m.zone)
	}
	o.machines, o.name = joined, o.name+" and "+other.name
	return true
}

// machinesOf returns the machines of an output: an address, several in a text or a list, or a mapping of names to
// addresses or attributes. It returns none if a part of the value is something else. An empty item keeps its place.
func machinesOf(v any, public bool) []machine {
	var all []machine
	understood := true
	add := func(name string, item any) {
		m, ok := machineOf(item, public)
		m.name = cmp.Or(name, m.name)
		all, understood = append(all, m), understood && (ok || item == nil || item == "")
	}
	switch v := v.(type) {
	case string:
		for address := range strings.FieldsFuncSeq(v, func(c rune) bool { return c == ',' || c == '\n' || c == ' ' }) {
			add("", address)
		}
	case []any:
		for _, item := range v {
			add("", item)
		}
	case map[string]any:
		if m, ok := machineOf(v, public); ok {
			return []machine{m}
		}
		for _, name := range slices.SortedFunc(maps.Keys(v), natural) {
			add(name, v[name])
		}
	}
	if !understood {
		return nil
	}
	return all
}

// The words of the attributes with a machine's address. Hetzner and DigitalOcean call the public one ipv4_address.
var (
	addressKey = regexp.MustCompile(`^((private|internal|default|primary|access|network|node|host|ip|ips|ipv4|v4|addr|address|addresses) )+$`)
	publicKey  = regexp.MustCompile(`^(ipv4 address |((ip|ips|ipv4|v4|addr|address|addresses) )*(public|external|floating) ((ip|ips|ipv4|v4|addr|address|addresses) )*)$`)
)

// takeAddress removes the attribute with an address whose words match. It prefers one that says "private", and the first address of a list.
func takeAddress(t tree, key *regexp.Regexp) string {
	names := slices.Sorted(maps.Keys(t))
	for _, private := range []bool{true, false} {
		for _, name := range names {
			all := texts(t[name])
			if key.MatchString(strings.Join(words(name), " ")+" ") && slices.ContainsFunc(words(name), inside.MatchString) == private && len(all) > 0 {
				if address, _, _ := strings.Cut(all[0], "/"); isAddress(address) && !strings.HasPrefix(address, "127.") {
					t.take(name)
					return address
				}
			}
		}
	}
	return ""
}

func machineOf(v any, public bool) (machine, bool) {
	if s, isText := v.(string); isText {
		if public {
			return machine{public: s}, isAddress(s)
		}
		return machine{private: s}, isAddress(s)
	}
	t, ok := asTree(v)
	if !ok {
		return machine{}, false
	}
	t = maps.Clone(t)
	m := machine{name: cmp.Or(t.text("name"), t.text("hostname")), zone: cmp.Or(t.text("zone"), t.text("availability_zone")), role: t.text("role")}
	m.public, m.private = takeAddress(t, publicKey), takeAddress(t, addressKey)
	m.rest = slices.Sorted(maps.Keys(t))
	if tags, ok := asTree(t["tags"]); ok && m.name == "" {
		m.name = text(tags["Name"])
	}
	return m, m.private+m.public != ""
}
