// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"context"
	"os/exec"
	"slices"
	"strings"
)

// System is what differs between distributions.
type System struct{}

func (g gatherer) system(context.Context) {}

func (g gatherer) programs() {
	for _, p := range slices.Concat(Programs, ChoicePrograms) {
		if !g.onPath(p) {
			g.facts.Missing = append(g.facts.Missing, p)
		}
	}
}

func (g gatherer) onPath(program string) bool {
	for _, dir := range []string{"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"} {
		if _, err := exec.LookPath(g.host.Path(dir + "/" + program)); err == nil {
			return true
		}
	}
	return false
}

func (g gatherer) kernel() {
	filesystems := g.read("/proc/filesystems")
	modules := "/lib/modules/" + g.facts.Kernel
	index := g.read(modules+"/modules.dep") + g.read(modules+"/modules.builtin")
	has := func(module string) bool { return strings.Contains(index, "/"+module+".ko") }
	g.facts.IPVS = g.exists("/proc/net/ip_vs") || has("ip_vs")
	g.facts.Features["overlay"] = strings.Contains(filesystems, "overlay") || has("overlay")
	g.facts.Features["bridge-nf"] = g.exists("/proc/sys/net/bridge/bridge-nf-call-iptables") || has("br_netfilter")
	g.facts.Features["wireguard"] = g.exists("/sys/module/wireguard") || has("wireguard")
	g.facts.Features["bpffs"] = g.isMount("/sys/fs/bpf")
	g.facts.NoBPF = missingOptions(g.read("/boot/config-" + g.facts.Kernel))
	g.facts.Features["seccomp"] = g.exists("/proc/sys/kernel/seccomp/actions_avail")
	g.facts.Features["conntrack"] = g.exists("/proc/sys/net/netfilter/nf_conntrack_max") || has("nf_conntrack")
}

// bpfOptions are those of Cilium's system requirements that all its features need
// (https://docs.cilium.io/en/stable/operations/system_requirements/).
var bpfOptions = []string{
	"CONFIG_BPF", "CONFIG_BPF_SYSCALL", "CONFIG_BPF_JIT", "CONFIG_CGROUP_BPF", "CONFIG_NET_CLS_BPF", "CONFIG_NET_CLS_ACT", "CONFIG_NET_SCH_INGRESS", "CONFIG_FIB_RULES",
}

// missingOptions reads the configuration of a kernel; an empty one is unknown.
func missingOptions(config string) []string {
	return slices.DeleteFunc(slices.Clone(bpfOptions), func(o string) bool {
		return config == "" || strings.Contains("\n"+config, "\n"+o+"=")
	})
}
