// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/phases"
)

// damage is a fault of the campaign.
type damage struct {
	name string
	host string
	path string // of the file, or of the directory with a final slash; it may be empty
	// inject and release are shell commands for the host. release is what an operator does by hand, and may be empty.
	// It may run twice.
	inject, release string
	// advice is a regular expression for a cause whose remedy describes release. It may be empty.
	advice string
	reboot bool
	// named is a text that `muster status` has to print, even if the judge would pass. It may be empty.
	named string
}

const adminKubectl = "/opt/muster/bin/kubectl --server=https://127.0.0.1:6443 --certificate-authority=%s --client-certificate=%s --client-key=%s --cache-dir=/run/kubectl "

func kubectlOnHost(args string) string {
	as := phases.Cluster{}.AsAdmin()
	return fmt.Sprintf(adminKubectl, as.CA, as.Cert, as.Key) + args
}

// damages returns the product of what the cluster's plan manages, and of what can happen to that.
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
	all := slices.SortedFunc(maps.Values(byName), func(a, b damage) int { return cmp.Compare(a.name, b.name) })
	return c.withExistingPaths(t, all)
}

// withExistingPaths leaves out the files and directories that a plan names and the host does not have.
func (c *campaign) withExistingPaths(t *testing.T, all []damage) []damage {
	paths := map[string]string{}
	for _, d := range all {
		paths[d.host] += " " + d.path
	}
	existing := map[string][]string{}
	for host, list := range paths {
		existing[host] = strings.Fields(c.on(t, host, "for p in "+list+"; do case $p in */) test -d $p;; *) test -f $p;; esac && echo $p; done; true"))
	}
	return slices.DeleteFunc(all, func(d damage) bool { return d.path != "" && !slices.Contains(existing[d.host], d.path) })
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
	for _, s := range units.All() {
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
	advice := "remove the rule"
	if port == 10250 { // the API servers find this one
		advice = "connect to its port 10250"
	}
	return damage{name: fmt.Sprintf("port %s %d blocked", network, port), inject: fmt.Sprintf(rule, network, port), release: "nft 'add table inet damage; delete table inet damage'", advice: advice}
}

func readOnly(dir string) damage {
	return damage{name: "directory " + dir + " read-only", path: dir + "/", inject: "chattr +i " + dir, release: "chattr -i " + dir}
}

// directoryDamages fill the file system of the directory. Lab machines have two.
func directoryDamages(dir string) []damage {
	top := "/var"
	if strings.HasPrefix(dir, "/run/") {
		top = "/run"
	}
	return []damage{readOnly(dir), {
		name: "directory " + top + " full", advice: "free space",
		inject:  fmt.Sprintf("fallocate -l $(df -B1 --output=avail %[1]s | tail -n 1) %[1]s/damage; true", top),
		release: fmt.Sprintf("if rm %s/damage; then systemctl restart kubelet; fi", top),
	}}
}

// fileDamages keep the file, as an operator would have to get a lost key from a backup.
func fileDamages(path string) []damage {
	names := fmt.Sprintf("f=%s; kept=/root/%s; ", path, strings.ReplaceAll(path, "/", "_"))
	aside := names + "mode=$(stat -Lc %a $f) && owner=$(stat -Lc %u:%g $f) && mv $f $kept"
	const attributes = " && chmod $mode $f && chown $owner $f"
	release := names + `if test ! -s $f || test "$(head -c 9 $f)" = 'damaged{'; then mv $kept $f; fi; rm -f $kept`
	var all []damage
	for what, inject := range map[string]string{"deleted": aside, "emptied": aside + " && touch $f" + attributes, "changed": aside + " && printf 'damaged{' >$f" + attributes} {
		all = append(all, damage{name: "file " + path + " " + what, path: path, inject: inject, release: release, advice: regexp.QuoteMeta(filepath.Base(path)) + ".*put the files back", reboot: true})
	}
	return all
}

// knownDamages are those that no step leads to, or that have to be named although no request fails yet.
func knownDamages() []damage {
	on := func(host string, d damage, named string) damage {
		d.host, d.named = host, named
		return d
	}
	return []damage{
		on("w-1", frozen("muster-shim.service"), "muster-shim.service is frozen"),
		on("w-1", damage{name: "logs read-only", inject: "mount --bind -o ro /var/log /var/log", release: "umount -l /var/log; true", advice: "make the directory writable"}, "/var/log cannot be written"),
		on("cp-1", damage{name: "backups emptied", inject: "truncate -s 0 /var/lib/muster-backup/*.backup"}, "cannot be restored"),
		on("w-2", damage{name: "forwarding dropped", inject: "iptables -P FORWARD DROP", release: "iptables -P FORWARD ACCEPT", advice: "FORWARD"}, "check forwarding"),
		on("cp-1", damage{name: "CoreDNS deleted", inject: kubectlOnHost("-n kube-system delete deployment/coredns service/kube-dns")}, "deployments/coredns"),
		on("cp-1", damage{
			name: "DNS address taken", release: "ip link delete nodelocaldns; true", advice: "remove the address",
			// A replica on the same node would still answer the host.
			inject: strings.Join([]string{
				kubectlOnHost("cordon cp-1"),
				kubectlOnHost("-n kube-system delete pods -l k8s-app=kube-dns --field-selector spec.nodeName=cp-1"),
				kubectlOnHost("-n kube-system rollout status deployment/coredns"),
				kubectlOnHost("uncordon cp-1"),
				"ip link add nodelocaldns up type dummy && ip address add 10.96.0.10/32 dev nodelocaldns",
			}, " && "),
		}, "nodelocaldns has this address"),
		on("w-2", damage{
			name: "routes hidden", release: "ip route flush type blackhole", advice: "remove what hides",
			// Both halves of the node's subnet, as its next pod may get any address.
			inject: `net=$(ip route | awk '/^10.244.* via 10.77.0.21/ { sub(/0.24$/, "", $1); print $1 }') && ` +
				"ip route add blackhole ${net}0/25 && ip route add blackhole ${net}128/25",
		}, "has no route"),
		on("cp-1", damage{name: "mark deleted", inject: "rm /etc/muster/cluster"}, "is missing or damaged"),
		on("w-1", blocked("tcp", 10250), "port 10250"),
		on("w-1", damage{name: "unit deleted before a reload", inject: "rm /etc/systemd/system/flanneld.service && systemctl daemon-reload"}, "flanneld.service"),
		on("cp-1", blocked("tcp", 7445), "renew its certificates"),
	}
}
