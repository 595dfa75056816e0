// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan/step"
	"github.com/muster-project/muster/services"
)

// damage is a fault of the campaign.
type damage struct {
	name string
	host string
	// inject and release are shell commands for the host. release is what an operator does by hand, and may be empty.
	inject, release string
	reboot          bool
	// named is a text that `muster status` has to print, even if the judge would pass. It may be empty.
	named string
}

const adminKubectl = "/opt/muster/bin/kubectl --server=https://127.0.0.1:6443 --certificate-authority=%s --client-certificate=%s --client-key=%s --cache-dir=/run/kubectl "

func kubectlOnHost(args string) string {
	as := phases.Cluster{}.AsAdmin()
	return fmt.Sprintf(adminKubectl, as.CA, as.Cert, as.Key) + args
}

// damages returns the product of what the cluster's plan manages, and of what can happen to that. w-2 is like w-1.
func (c *campaign) damages(t *testing.T) []damage {
	opened, err := cluster.Open(c.inventory, cluster.Options{DryRun: true})
	must(t, err)
	defer opened.Close()
	forecast, err := opened.PreviewApply(t.Context(), cluster.Converge{}, false)
	must(t, err)
	byName := map[string]damage{}
	for _, task := range forecast.Plan.Tasks {
		for _, s := range task.Steps {
			for _, d := range damagesOf(s) {
				if task.About() == "w-2" {
					continue
				}
				d.host = task.Host
				d.name = task.Host + " " + d.name
				if d.reboot {
					after := d
					after.name += " and rebooted"
					byName[after.name] = after
				}
				d.reboot = false
				byName[d.name] = d
			}
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b damage) int { return cmp.Compare(a.name, b.name) })
}

// damagesOf sets reboot for the damages that outlive one.
func damagesOf(s step.Step) []damage {
	switch s := s.(type) {
	case step.Unit:
		return unitDamages(s)
	case step.Directory:
		return directoryDamages(s.Path)
	case step.Image:
		return []damage{{name: "image " + s.Ref + " deleted", inject: "/opt/muster/bin/ctr -n k8s.io images rm " + s.Ref, reboot: true}}
	case step.Object:
		return []damage{{name: "object " + s.Path + "/" + s.Name + " deleted", inject: kubectlOnHost("delete --raw " + s.Path + "/" + s.Name)}}
	case step.Sysctl:
		return []damage{{name: "sysctl " + s.Key + " changed", inject: fmt.Sprintf("sysctl -w %s=$((! %s))", s.Key, s.Value)}}
	case step.Module:
		return []damage{{name: "module " + s.Name + " removed", inject: "rmmod " + s.Name}}
	}
	var all []damage
	for _, touch := range s.Touches() {
		if touch.Kind == step.TouchPath && !touch.Whole {
			all = append(all, fileDamages(touch.Name)...)
		}
	}
	return all
}

func unitDamages(u step.Unit) []damage {
	all := []damage{
		{name: "unit " + u.Name + " stopped", inject: "systemctl stop " + u.Name},
		{name: "unit " + u.Name + " disabled", inject: "systemctl disable " + u.Name, reboot: true},
		frozen(u.Name),
	}
	for _, dir := range u.Leaves {
		all = append(all, directoryDamages(dir)...)
	}
	for _, s := range services.All() {
		for _, p := range s.Ports {
			if s.Unit == u.Name && p.Wanted == nil {
				all = append(all, blocked(p.Network, p.Number))
			}
		}
	}
	return all
}

func frozen(unit string) damage {
	return damage{name: "unit " + unit + " frozen", inject: "systemctl kill --signal=STOP " + unit, release: "systemctl kill --signal=CONT " + unit}
}

func blocked(network string, port int) damage {
	const rule = `nft 'add table inet damage; add chain inet damage in { type filter hook input priority -10; }; add rule inet damage in %s dport %d drop'`
	return damage{name: fmt.Sprintf("port %s %d blocked", network, port), inject: fmt.Sprintf(rule, network, port), release: "nft delete table inet damage"}
}

func readOnly(dir string) damage {
	return damage{name: "directory " + dir + " read-only", inject: "chattr +i " + dir, release: "chattr -i " + dir}
}

func directoryDamages(dir string) []damage {
	fill := fmt.Sprintf("test -d %[1]s && { fallocate -l $(df -B1 --output=avail %[1]s | tail -n 1) %[1]s/damage; true; }", dir)
	return []damage{readOnly(dir), {name: "directory " + dir + " full", inject: fill, release: "rm -f " + dir + "/damage"}}
}

// fileDamages keep the file, as an operator would have to get a lost key from a backup.
func fileDamages(path string) []damage {
	aside := fmt.Sprintf("f=%s; test -f $f && mv $f /root/damaged", path)
	replace := aside + " && printf '%s' >$f && chmod --reference=/root/damaged $f && chown --reference=/root/damaged $f"
	release := fmt.Sprintf(`f=%s; if test ! -s $f || test "$(head -c 9 $f)" = 'damaged{'; then mv /root/damaged $f; fi`, path)
	return []damage{
		{name: "file " + path + " deleted", inject: aside, release: release, reboot: true},
		{name: "file " + path + " emptied", inject: fmt.Sprintf(replace, ""), release: release, reboot: true},
		{name: "file " + path + " changed", inject: fmt.Sprintf(replace, "damaged{"), release: release, reboot: true},
	}
}

// knownDamages are those that no step leads to, or that have to be named although no request fails yet.
func knownDamages() []damage {
	on := func(host string, d damage, named string) damage {
		d.host, d.named = host, named
		return d
	}
	return []damage{
		on("w-1", frozen("muster-shim.service"), "muster-shim.service is frozen"),
		on("w-1", damage{name: "logs read-only", inject: "mount --bind -o ro /var/log /var/log", release: "umount -l /var/log"}, "/var/log cannot be written"),
		on("cp-1", damage{name: "backups emptied", inject: "truncate -s 0 /var/lib/muster-backup/*.backup"}, "cannot be restored"),
		on("w-2", damage{name: "forwarding dropped", inject: "iptables -P FORWARD DROP", release: "iptables -P FORWARD ACCEPT"}, "check forwarding"),
		on("cp-1", damage{name: "CoreDNS deleted", inject: kubectlOnHost("-n kube-system delete deployment/coredns service/kube-dns")}, "deployments/coredns"),
		on("w-1", damage{
			name: "DNS address taken", release: "ip link delete nodelocaldns",
			inject: "ip link add nodelocaldns up type dummy && ip address add 10.96.0.10/32 dev nodelocaldns",
		}, "nodelocaldns has this address"),
		on("w-2", damage{
			name: "routes hidden", release: "ip route flush type blackhole",
			inject: "ip route add blackhole $(ip route | awk '/^10.244.* via 10.77.0.21/ { sub(/24$/, 25, $1); print $1 }')",
		}, "has no route"),
		on("cp-1", blocked("tcp", 7445), "renew its certificates"),
	}
}
