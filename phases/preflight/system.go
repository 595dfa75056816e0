// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/inventory"
)

const (
	// minSystemd has LoadCredential and ProtectProc, the newest directives of the units.
	minSystemd = 247
	// minNft is what flanneld, portmap and kube-proxy demand (sigs.k8s.io/knftables, New).
	minNft = "1.0.1"
)

func oldSystemd(s subject) string {
	have := s.facts.System.Systemd
	return unless(have == 0 || have >= minSystemd, fmt.Sprint("systemd ", have))
}

func oldNft(s subject) string {
	have, err := version.ParseGeneric(s.facts.System.Nft)
	uses := s.inventory.Network.CNI != inventory.CustomCNI || s.inventory.Network.KubeProxyMode == inventory.NFTables
	return unless(err != nil || !s.host.IsNode() || !uses || have.AtLeast(version.MustParseGeneric(minNft)), "nft "+s.facts.System.Nft)
}

// needed returns those of some modules that a host needs in this cluster.
func needed(s subject, modules []string) []string {
	return slices.DeleteFunc(slices.Clone(modules), func(name string) bool {
		switch name {
		case "vxlan":
			return !s.host.IsNode() || s.inventory.Network.Backend != inventory.VXLAN
		case "nft_queue", "nfnetlink_queue":
			_, enforces := s.inventory.Addon(catalogue.NetworkPolicies)
			return !s.host.IsNode() || !enforces
		case "ip_vs", "ip_vs_rr", "dummy":
			return !s.host.IsNode() || !s.inventory.Network.UsesIPVS()
		}
		return !s.host.IsNode()
	})
}

// missingModules leaves out those that the checks kernel-features and ipvs report.
func missingModules(s subject) string {
	return join("missing", slices.DeleteFunc(needed(s, s.facts.System.NoModules), func(name string) bool {
		return slices.Contains([]string{"overlay", "br_netfilter", "nf_conntrack", "ip_vs"}, name)
	}))
}

// swap finds swap that is on, where the kubelet refuses to start with it.
func swap(s subject) string {
	return unless(s.facts.SwapMiB == 0 || KeepsSwap(s.inventory.Settings, s.host), fmt.Sprintf("%d MiB of swap", s.facts.SwapMiB))
}

// KeepsSwap reports whether the kubelet of a host starts while swap is on.
func KeepsSwap(s inventory.Settings, h inventory.Host) bool {
	return s.KubeletOf(h)["failSwapOn"] == false
}

// Confines reports whether SELinux confines the pods of a host. That is decided when the host
// joins: pods that use the host's files would lose their access.
func Confines(inv inventory.Inventory, h inventory.Host, f facts.Facts) bool {
	if f.System.ContainerTypes {
		return f.System.Confined || isNew(f)
	}
	return isNew(f) && f.System.SELinux && slices.Contains(subject{inventory: inv, host: h, facts: f}.packages(), containerPolicy)
}

func unconfined(s subject) string {
	switch {
	case !s.host.IsNode() || !s.facts.SELinux || Confines(s.inventory, s.host, s.facts):
		return ""
	case s.facts.System.ContainerTypes:
		return "pods are not confined: the host joined without the types for containers"
	}
	return "pods are not confined: the policy has no types of container-selinux"
}

// untrusted leaves out the directories of pods on a host that runs none.
func untrusted(s subject) string {
	return join("no rule for", slices.DeleteFunc(slices.Clone(s.facts.System.Untrusted), func(dir string) bool {
		return !s.host.IsNode() && dir != programsDir+"/"
	}))
}

// family is a group of distributions with one package manager.
type family struct {
	ids      []string          // of os-release(5)
	install  string            // the command, without the packages
	packages map[string]string // by program, where the names differ
	modules  string            // the package with the less common modules of the running kernel, if there is one
}

func families() []family {
	debian := map[string]string{"mount": "mount", "umount": "mount", "useradd": "passwd", "userdel": "passwd", "apparmor_parser": "apparmor"}
	return []family{
		{[]string{"ubuntu"}, "apt-get install", debian, "linux-modules-extra-$(uname -r)"},
		{[]string{"debian"}, "apt-get install", debian, ""},
		{[]string{"rhel", "fedora", "centos"}, "dnf install", map[string]string{"useradd": "shadow-utils", "userdel": "shadow-utils", "iptables": "iptables-nft"}, "kernel-modules-extra-$(uname -r)"},
		{[]string{"suse", "opensuse"}, "zypper install", map[string]string{"useradd": "shadow", "userdel": "shadow", "apparmor_parser": "apparmor-parser"}, "kernel-default"},
		{[]string{"arch"}, "pacman -S", map[string]string{"useradd": "shadow", "userdel": "shadow", "apparmor_parser": "apparmor"}, ""},
	}
}

// commonPackages have the same name in most families. Other programs have that of their package.
var commonPackages = map[string]string{"nft": "nftables", "modprobe": "kmod", "journalctl": "systemd", "mount": "util-linux", "umount": "util-linux"}

func familyOf(f facts.Facts) (family, bool) {
	for _, id := range f.System.Like {
		for _, known := range families() {
			if slices.Contains(known.ids, id) {
				return known, true
			}
		}
	}
	return family{}, false
}

// command returns what installs some programs.
func (f family) command(programs ...string) string {
	return "run: " + f.install + " " + strings.Join(f.packagesOf(programs), " ")
}

func (f family) packagesOf(programs []string) []string {
	var packages []string
	for _, p := range programs {
		packages = append(packages, cmp.Or(f.packages[p], commonPackages[p], p))
	}
	slices.Sort(packages)
	return slices.Compact(packages)
}

// remedyFor returns the remedy of a check, with the command of the host's own system if that is
// known.
func (c check) remedyFor(s subject) string {
	if c.name == "unit-overrides" && s.facts.Cluster != "" { // Fixes leaves the hosts of a cluster alone
		return "delete or correct the drop-in, run `systemctl daemon-reload`, and restart the service. A drop-in that you need can stay if the service works"
	}
	f, known := familyOf(s.facts)
	if !known {
		return c.remedy
	}
	switch c.name {
	case "programs":
		return f.command(missingPrograms(s)...)
	case "apparmor":
		return f.command("apparmor_parser")
	case "kube-proxy":
		if s.inventory.Network.KubeProxyMode == inventory.IPVS {
			return f.command("ipset")
		}
	case "kernel-features", "kernel-modules", "ipvs":
		if f.modules != "" {
			return "run: " + f.install + " " + f.modules + "; otherwise " + c.remedy
		}
	}
	return c.remedy
}
