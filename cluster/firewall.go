// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"strings"

	"github.com/muster-project/muster/internal/network/firewall"
	"github.com/muster-project/muster/internal/network/ports"
	"github.com/muster-project/muster/inventory"
)

// Accept is a rule of a host's own firewall: packets that it has to accept.
type Accept = firewall.Accept

// HostFirewall returns the rules of a host's own firewall, for packets to the host and for those that it
// forwards to and from pods.
func HostFirewall(inv inventory.Inventory, host inventory.Host) (input, forward []Accept) {
	r := ports.OfHosts(inv).All(host)
	return r.Input, r.Forward
}

// missingRules returns a comment on rules that muster does not know.
func missingRules(inv inventory.Inventory, host inventory.Host) string {
	const ssh = "# Compare the port of SSH with `sshd -T | grep ^port` on the host.\n"
	if inv.Network.CNI != inventory.CustomCNI || !host.IsNode() {
		return ssh
	}
	return ssh + "# " + strings.ReplaceAll(customPorts, "\n", "\n# ") + "\n"
}

// Nftables returns the rules of a host's own firewall, as nft reads them in its chains with the hooks
// input and forward.
func Nftables(inv inventory.Inventory, host inventory.Host) string {
	input, forward := HostFirewall(inv, host)
	var out strings.Builder
	out.WriteString(missingRules(inv, host))
	fmt.Fprintf(&out, "# %s: in the chain with the hook input\n", host.Name)
	out.WriteString("ct state established,related accept\niif lo accept\nmeta l4proto { icmp, ipv6-icmp } accept\n")
	for _, a := range input {
		out.WriteString(a.Nftables())
	}
	if len(forward) > 0 {
		out.WriteString("# in the chain with the hook forward\n")
	}
	if len(inv.API.VIP) > 0 && host.Has(inventory.ControlPlane) {
		out.WriteString("ct status dnat accept comment \"api.vip, while the API server restarts\"\n")
	}
	for _, a := range forward {
		out.WriteString(a.Nftables())
	}
	return out.String()
}

// Firewalld returns a script that writes the policies of firewalld on a host, and loads them. They apply
// to all zones (firewalld.policy(5)). Established connections, the loopback and ICMP are accepted by
// firewalld itself.
func Firewalld(inv inventory.Inventory, host inventory.Host) string {
	input, forward := HostFirewall(inv, host)
	out := missingRules(inv, host) + fmt.Sprintf("# %s: run this there as root, and again when the hosts of the cluster have changed\nset -e\n", host.Name)
	out += policy("muster-host", "what this host of the cluster accepts", "HOST", input)
	if len(forward) > 0 {
		out += policy("muster-pods", "packets that this host forwards for pods", "ANY", forward)
	}
	if zone := (firewall.Rules{Forward: forward}).Zone(); zone != "" {
		out += writeFile(firewall.ZonePath, zone)
	}
	return out + "firewall-cmd --check-config\nfirewall-cmd --reload\n"
}

func policy(name, about, to string, rules []Accept) string {
	p := firewall.Policy{Name: name, About: about, To: to, Rules: rules}
	return writeFile(p.Path(), p.XML())
}

func writeFile(path, text string) string { return fmt.Sprintf("cat > %s <<'END'\n%sEND\n", path, text) }

// UFW returns a script that adds the rules of a host to ufw, for one whose firewall muster leaves alone.
func UFW(inv inventory.Inventory, host inventory.Host) string {
	var out strings.Builder
	fmt.Fprintf(&out, "# %s: run this there as root, and again when the hosts of the cluster have changed\n# It has no rule for SSH.\n", host.Name)
	if inv.Network.CNI == inventory.CustomCNI && host.IsNode() {
		out.WriteString("# " + strings.ReplaceAll(customPorts, "\n", "\n# ") + "\n")
	}
	out.WriteString("set -e\n")
	rules := ports.OfHosts(inv).Added(host)
	for _, r := range rules.UFW(host.Addresses()) {
		out.WriteString(r.Line())
	}
	reload := ""
	for _, s := range rules.UFWSections() {
		if s.Rules != "" { // with other marks than those of the section that muster would delete
			fmt.Fprintf(&out, "sed -i '/^# BEGIN pods$/,/^# END pods$/d' %s\ncat >> %[1]s <<'END'\n# BEGIN pods\n%s# END pods\nEND\n", s.Path, s.Table())
			reload = "ufw reload\n"
		}
	}
	out.WriteString(reload)
	return out.String()
}
