// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"slices"
	"strings"
)

// Modules are the modules of the kernel that a node may need.
func Modules() []string {
	return []string{
		"overlay", "bridge", "br_netfilter", "veth", "vxlan", "nf_conntrack", "nf_nat", "nf_tables", "nft_ct", "nft_masq", "nft_nat",
		"nft_queue", "nfnetlink_queue",
		"ip_vs", "ip_vs_rr", "dummy",
	}
}

// modules finds those of Modules that are not loaded and cannot be. Of a kernel without an index
// of its modules that is not known.
func (g gatherer) modules(index, builtIn string) {
	denied := g.deniedModules()
	locked := strings.TrimSpace(g.read("/proc/sys/kernel/modules_disabled")) == "1"
	for _, name := range Modules() {
		switch file := "/" + name + ".ko"; {
		case index == "", strings.Contains(builtIn, file), g.exists("/sys/module/" + name):
		case !strings.Contains(index, file):
			g.facts.System.NoModules = append(g.facts.System.NoModules, name)
		case locked, denied[name]:
			g.facts.System.Denied = append(g.facts.System.Denied, name)
		}
	}
}

// deniedModules returns the modules for which modprobe.d(5) runs true or false instead, as the CIS
// benchmarks ask for some.
func (g gatherer) deniedModules() map[string]bool {
	denied := map[string]bool{}
	for _, file := range slices.Concat(g.under("/etc/modprobe.d"), g.under("/lib/modprobe.d")) {
		if !strings.HasSuffix(file, ".conf") {
			continue
		}
		for line := range strings.Lines(g.head(file)) {
			if f := strings.Fields(line); len(f) == 3 && f[0] == "install" && (strings.HasSuffix(f[2], "false") || strings.HasSuffix(f[2], "true")) {
				denied[strings.ReplaceAll(f[1], "-", "_")] = true
			}
		}
	}
	return denied
}

func (g gatherer) kernel() {
	filesystems := g.read("/proc/filesystems")
	modules := "/lib/modules/" + g.facts.Kernel
	builtIn := g.read(modules + "/modules.builtin")
	index := g.read(modules+"/modules.dep") + builtIn
	has := func(module string) bool { return strings.Contains(index, "/"+module+".ko") }
	g.modules(index, builtIn)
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
