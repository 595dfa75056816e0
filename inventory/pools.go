// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"bytes"
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"time"
)

// Pool is a group of equal workers that the cluster itself adds, removes and replaces.
type Pool struct {
	Name     string
	Min, Max int
	// Subnets contain the addresses of all members. There is one for each IP family, in the order of Network.Pods.
	Subnets []netip.Prefix
	Arch    string // as GOARCH
	// Capacity is that of one machine. It is the zero value if the file has none.
	Capacity Capacity
	// A pool has either a Driver, which is a script, or spare Machines.
	Driver   Attachment
	Machines []SpareMachine
	// ReplaceAfter is how long a member may be NotReady.
	ReplaceAfter time.Duration
	// Template has the settings of each member. It has neither a name nor an address.
	Template Host
	// Pending are the members that are joining or leaving, and are therefore not among the hosts. It is not part of the file.
	Pending []string
}

// Capacity is the size of a machine, in quantities of Kubernetes.
type Capacity struct {
	CPU    int    `yaml:"cpu"`
	Memory string `yaml:"memory"`
	Disk   string `yaml:"disk"`
}

// SpareMachine is a running machine that a pool may use.
type SpareMachine struct {
	Addresses []netip.Addr `yaml:"address,flow"`
	HostKey   string       `yaml:"hostKey,omitempty"`
}

// PoolLabel is the label of a node whose value is the name of its pool.
const PoolLabel = "muster/pool"

const (
	// maxMembers limits all pools together, so that their records fit into one ConfigMap.
	maxMembers = 1000
	// maxPoolName leaves room for the suffix in the name of a member.
	maxPoolName         = 40
	defaultReplaceAfter = 10 * time.Minute
)

// Pool returns the pool with the name, and whether there is one.
func (i Inventory) Pool(name string) (Pool, bool) {
	for _, p := range i.Pools {
		if p.Name == name {
			return p, true
		}
	}
	return Pool{}, false
}

// Listed returns the hosts that the file has, without the members of pools.
func (i Inventory) Listed() []Host {
	if len(i.Pools) == 0 {
		return i.Hosts
	}
	return slices.DeleteFunc(slices.Clone(i.Hosts), func(h Host) bool { return h.Pool != "" })
}

// MostHosts returns the number of hosts when all pools are full.
func (i Inventory) MostHosts() int {
	if i.indexed() {
		return i.index.mostHosts
	}
	n := len(i.Listed())
	for _, p := range i.Pools {
		n += p.Max
	}
	return n
}

// poolText is a pool as it is written.
type poolText struct {
	Pool
	template hostText
	machines []hostText // only with addresses
}

func (r *reader) pool(v value) poolText {
	p := poolText{Pool: Pool{Arch: "amd64", ReplaceAfter: defaultReplaceAfter}, template: hostText{path: v.path}}
	keys := r.nodeKeys(&p.template.Host)
	maps.Copy(keys, map[string]func(value){
		"name":         func(v value) { p.Name = r.label(v) },
		"min":          func(v value) { p.Min = r.count(v) },
		"max":          func(v value) { p.Max = r.count(v) },
		"subnet":       func(v value) { r.oneOrList(v, func(v value) { p.Subnets = r.prefix(v, p.Subnets) }) },
		"arch":         r.choice(&p.Arch, "an architecture", "amd64", "arm64"),
		"capacity":     func(v value) { p.Capacity = r.capacity(v) },
		"driver":       func(v value) { p.Driver = r.attachment(v, driverScript) },
		"machines":     func(v value) { r.list(v, func(v value) { r.spareMachine(v, &p) }) },
		"replaceAfter": func(v value) { p.ReplaceAfter = r.seconds(v) },
		"ssh":          func(v value) { p.template.ssh = r.ssh(v, defaultsOnly) },
	})
	r.mapping(v, keys)
	p.template.Roles = []Role{Worker}
	p.template.Pool = p.Name
	return p
}

// count reads a whole number that may be 0.
func (r *reader) count(v value) int {
	text := r.text(v)
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil && text != "" {
		r.fault(v.path, "", "%q is not a whole number of 0 or more", text)
		return 0
	}
	return int(n)
}

func (r *reader) capacity(v value) Capacity {
	var c Capacity
	r.mapping(v, map[string]func(value){
		"cpu":    func(v value) { c.CPU = r.number(v) },
		"memory": func(v value) { c.Memory = r.quantity(v, memoryQuantity, "32Gi") },
		"disk":   func(v value) { c.Disk = r.quantity(v, memoryQuantity, "100Gi") },
	})
	for _, key := range []string{"cpu", "memory", "disk"} {
		r.require(v.path, key)
	}
	return c
}

func (r *reader) spareMachine(v value, p *poolText) {
	var m SpareMachine
	written := hostText{path: v.path}
	r.mapping(v, map[string]func(value){
		"address": func(v value) { written.addresses = r.hostAddresses(v) },
		"hostKey": func(v value) { m.HostKey = r.hostKey(v) },
	})
	r.require(v.path, "address")
	for _, a := range written.addresses {
		m.Addresses = append(m.Addresses, a.Addr)
	}
	p.Machines = append(p.Machines, m)
	p.machines = append(p.machines, written)
}

func driverScript(text []byte) (problem, hint string) {
	first, _, _ := bytes.Cut(text, []byte("\n"))
	switch {
	case !bytes.HasPrefix(first, []byte("#!")):
		return "does not begin with #!", "a driver is a script, which may call programs that you install on the control planes"
	case bytes.HasSuffix(first, []byte("\r")):
		return "has Windows line endings", "save it with LF line endings"
	}
	return smallText(text)
}

// withTemplates returns the hosts, and one more for each pool.
func (f file) withTemplates() []hostText {
	all := slices.Clone(f.hosts)
	for _, p := range f.pools {
		all = append(all, p.template)
	}
	return all
}

// planned is Inventory.Planned.
func (f file) planned() int {
	n := len(f.hosts)
	for _, p := range f.pools {
		n += p.Max
	}
	return max(f.inv.Expected, n)
}

// sortedPools converts the pools of a file without faults.
func (f file) sortedPools() []Pool {
	var all []Pool
	for _, p := range f.pools {
		p.Template = p.template.value()
		all = append(all, p.Pool)
	}
	slices.SortFunc(all, func(a, b Pool) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

type normalPool struct {
	Name         string         `yaml:"name"`
	Min          int            `yaml:"min"`
	Max          int            `yaml:"max"`
	Subnets      []string       `yaml:"subnet,flow"`
	Arch         string         `yaml:"arch"`
	Capacity     Capacity       `yaml:"capacity,omitempty"`
	Driver       string         `yaml:"driver,omitempty"`
	Machines     []SpareMachine `yaml:"machines,omitempty"`
	ReplaceAfter string         `yaml:"replaceAfter"`
	Node         normalNode     `yaml:",inline"`
}

func (p Pool) normal() normalPool {
	return normalPool{
		Name: p.Name, Min: p.Min, Max: p.Max, Subnets: texts(p.Subnets), Arch: p.Arch, Capacity: p.Capacity,
		Driver: p.Driver.Path, Machines: p.Machines, ReplaceAfter: p.ReplaceAfter.String(), Node: p.Template.normalNode(),
	}
}
