// SPDX-License-Identifier: Apache-2.0

// Package machines reads from new machines what their first inventory file needs, and writes it.
package machines

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/remote"
)

// Machine is what a machine reports of itself.
type Machine struct {
	Login     Login
	Name      string // its host name
	System    string // such as Debian GNU/Linux 12 (bookworm)
	Processor string // as `uname -m` prints it
	CPUs      int
	Memory    int    // MiB
	TimeZone  string // such as Europe/Berlin; empty if it is not known
	// Addresses are those of its networks, without the networks of containers.
	Addresses []netip.Prefix
	// Outward is the address from which it connects to other networks; invalid if it is in none.
	Outward netip.Addr
	// Kubernetes is what it has of a cluster, such as "k3s"; empty if it has nothing.
	Kubernetes string
}

// Login is how the operator connects to a machine.
type Login struct {
	User string // empty: as OpenSSH decides
	Host string
	Port int // 0: as OpenSSH decides
	// HostKey is the one that the operator has confirmed, so that the file works on other computers too.
	HostKey string
}

// Runner runs a command on a machine.
type Runner interface {
	Run(context.Context, remote.Cmd) (remote.Result, error)
}

// script prints a line for each fact, which begins with its name. It needs nothing but a shell; without iproute2, which
// the checks of muster require later, there are no addresses.
const script = `
read -r name < /proc/sys/kernel/hostname; echo "name $name"
echo "processor $(uname -m)"
[ -r /etc/os-release ] && (. /etc/os-release; echo "system $PRETTY_NAME")
echo "cpus $(grep -c ^processor /proc/cpuinfo)"
while read -r key value _; do [ "$key" = MemTotal: ] && echo "memory $value"; done < /proc/meminfo
echo "zone $(readlink -f /etc/localtime)"
ip -o addr show scope global 2>/dev/null | while read -r _ device _ address _; do echo "address $device $address"; done
echo "outward $(ip -o route get 192.0.2.1 2>/dev/null)"
echo "outward $(ip -o route get 2001:db8::1 2>/dev/null)"
has() { name=$1; shift; for path; do [ -e "$path" ] && echo "kubernetes $name" && break; done; }
has muster /etc/muster/cluster
has k3s /var/lib/rancher/k3s
has RKE2 /var/lib/rancher/rke2
has k0s /var/lib/k0s
has MicroK8s /var/snap/microk8s
has kubeadm /etc/kubernetes/manifests /var/lib/kubelet/kubeadm-flags.env
exit 0
`

// Read returns what a machine reports of itself. It changes nothing there.
func Read(ctx context.Context, login Login, r Runner) (Machine, error) {
	result, err := r.Run(ctx, remote.Cmd{Argv: []string{"sh", "-c", script}, Name: "read what the machine is"})
	if err != nil {
		return Machine{}, err
	}
	m := Machine{Login: login}
	for line := range strings.Lines(string(result.Stdout)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		m.set(name, strings.TrimSpace(value))
	}
	return m, nil
}

// containerDevices are the beginnings of names of network devices that container runtimes and hypervisors create.
var containerDevices = []string{"docker", "br-", "cni", "flannel", "cali", "cilium", "lxc", "veth", "virbr", "kube", "muster", "podman", "nerdctl", "weave"}

func (m *Machine) set(name, value string) {
	switch name {
	case "name":
		m.Name = value
	case "processor":
		m.Processor = value
	case "system":
		m.System = value
	case "cpus":
		m.CPUs, _ = strconv.Atoi(value) // 0 is left out
	case "memory":
		kib, _ := strconv.Atoi(value)
		m.Memory = kib / 1024
	case "zone":
		_, m.TimeZone, _ = strings.Cut(value, "/zoneinfo/")
	case "address":
		device, address, _ := strings.Cut(value, " ")
		p, err := netip.ParsePrefix(address)
		isContainer := slices.ContainsFunc(containerDevices, func(prefix string) bool { return strings.HasPrefix(device, prefix) })
		if err == nil && !isContainer {
			m.Addresses = append(m.Addresses, p)
		}
	case "outward":
		fields := strings.Fields(value)
		if i := slices.Index(fields, "src"); i >= 0 && i+1 < len(fields) && !m.Outward.IsValid() {
			m.Outward, _ = netip.ParseAddr(fields[i+1]) // invalid: it is in no network
		}
	case "kubernetes":
		if m.Kubernetes == "" {
			m.Kubernetes = value
		}
	}
}

// String describes the machine in a line.
func (m Machine) String() string {
	var parts []string
	if m.System != "" {
		parts = append(parts, m.System)
	}
	if m.Processor != "" {
		parts = append(parts, m.Processor)
	}
	if m.CPUs > 0 {
		parts = append(parts, prose.Plural(m.CPUs, "CPU"))
	}
	if m.Memory > 0 {
		parts = append(parts, fmt.Sprintf("%.1f GiB", float64(m.Memory)/1024))
	}
	if m.Kubernetes != "" {
		parts = append(parts, "has "+m.Kubernetes)
	}
	return strings.Join(parts, ", ")
}
