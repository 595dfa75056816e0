// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"bytes"
	"cmp"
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
	// ReplaceAfter is how long a node may be NotReady.
	ReplaceAfter time.Duration
	// Template has the settings of each member. It has neither a name nor an address.
	Template Host
	// Pending are the members that are joining or leaving, and are therefore not among the hosts. It is not part of the file.
	Pending []string
}

// Capacity is the size of a machine, in quantities of Kubernetes.
type Capacity struct {
	CPU    int
	Memory string
	Disk   string
}

// SpareMachine is a running machine that a pool may use.
type SpareMachine struct {
	Addresses []netip.Addr
	HostKey   string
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
	machines []machineText
}

func (p *poolText) keys() []key {
	return slices.Concat([]key{
		{"name", field(&p.Name, (*reader).label), "", "name of the pool, with which the names of its nodes begin; required"},
		{"min", field(&p.Min, (*reader).count).as(p.Min), "0", "smallest size"},
		{"max", field(&p.Max, (*reader).count).as(p.Max), "", "largest size; required"},
		{"subnet", field(&p.Subnets, (*reader).subnets).shaped(textOrList).inOneLine(), "",
			"CIDR that contains the addresses of all nodes, one of each IP family; required"},
		{"arch", choice(&p.Arch, "an architecture", "amd64", "arm64"), "amd64", "architecture of the machines"},
		{"capacity", section("pools.capacity", &p.Capacity, (*reader).capacity), "", "size of one machine, which cluster-autoscaler needs while the pool is empty"},
		{"driver", attached(&p.Driver, driverScript), "", "script that creates, lists and deletes machines (`muster help pool-drivers`)"},
		{"machines", sections("pools.machines", &p.machines, each((*reader).spareMachine)), "", "spare machines, for a pool without a driver"},
		{"replaceAfter", field(&p.ReplaceAfter, (*reader).seconds), "10m", "how long a node may be NotReady before it is replaced"},
	}, p.template.placeKeys(), p.template.nodeKeys("each node"), []key{
		{"ssh", section("ssh", &p.template.ssh, (*reader).commonSSH), "",
			"SSH settings for the nodes; key is required, and the control planes get a copy of that key"},
	})
}

func (r *reader) pool(v value) poolText {
	p := poolText{Pool: Pool{Arch: "amd64", ReplaceAfter: defaultReplaceAfter}, template: hostText{path: v.path}}
	r.section(v, p.keys())
	p.template.Roles = []Role{Worker}
	p.template.Pool = p.Name
	for _, m := range p.machines {
		p.Machines = append(p.Machines, m.SpareMachine)
	}
	return p
}

// text returns the pool as it is written.
func (p Pool) text() poolText {
	written := poolText{Pool: p, template: p.Template.text()}
	for _, m := range p.Machines {
		written.machines = append(written.machines, machineText{SpareMachine: m})
	}
	return written
}

func (r *reader) subnets(v value) (all []netip.Prefix) {
	r.oneOrList(v, func(v value) { all = r.prefix(v, all) })
	return all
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

func (c *Capacity) keys() []key {
	return []key{
		{"cpu", field(&c.CPU, (*reader).number), "", "number of cores; required"},
		{"memory", quantity(&c.Memory, memoryQuantity, "32Gi"), "", "memory, such as 32Gi; required"},
		{"disk", quantity(&c.Disk, memoryQuantity, "100Gi"), "", "size of the file system with /var/lib/kubelet, such as 100Gi; required"},
	}
}

func (r *reader) capacity(v value) Capacity {
	var c Capacity
	r.section(v, c.keys())
	for _, key := range []string{"cpu", "memory", "disk"} {
		r.require(v.path, key)
	}
	return c
}

// machineText is a spare machine as it is written.
type machineText struct {
	SpareMachine
	written hostText // only with addresses
}

func (m *machineText) keys() []key {
	return []key{
		{"address", field(&m.written.addresses, (*reader).hostAddresses).shaped(textOrList).inOneLine().as(m.Addresses), "",
			"IP address of the machine, one of each IP family; required"},
		{"hostKey", field(&m.HostKey, (*reader).hostKey), "", "the machine's public SSH key; required unless ssh.firstContact is accept-new"},
	}
}

func (r *reader) spareMachine(v value) machineText {
	m := machineText{written: hostText{path: v.path}}
	r.section(v, m.keys())
	r.require(v.path, "address")
	m.Addresses = addressesOf(m.written.addresses)
	return m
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
