// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// protection is a setting of a host that the cluster has to live with.
type protection struct {
	name    string
	systems []string // those of the lab that have it
	query   string   // prints its settings, and nothing on a host without it
	label   string   // a part of the security label of confined containers
	holds   string   // a command that succeeds while the cluster runs
	inLab   string   // another one for systems, whose settings and containers are known
	reload  string

	settings string // the output of query before the install
}

const appArmorLabel, seLinuxLabel = "cri-containerd.apparmor.d (enforce)", ":container_t:s0:c"

var knownProtections = []protection{
	{
		name: "AppArmor", systems: []string{"ubuntu22", "ubuntu24"}, query: "grep Y /sys/module/apparmor/parameters/enabled",
		label: appArmorLabel, inLab: allConfined(appArmorLabel),
	},
	{
		name: "SELinux", systems: []string{"redhat"}, query: "grep 1 /sys/fs/selinux/enforce", label: seLinuxLabel, inLab: allConfined(seLinuxLabel),
		holds: `! restorecon -Rnv /opt/muster /opt/cni /etc/muster /etc/kubernetes /etc/containerd /etc/systemd/system | grep . >&2`,
	},
	{
		name: "ufw", systems: []string{"ubuntu24"}, reload: "ufw reload", inLab: "ufw status verbose | grep 'deny (incoming).*deny (routed)'",
		query: "ufw status | grep -x 'Status: active' && iptables -S | grep '^-P' && grep ^DEFAULT_ /etc/default/ufw",
	},
	{name: "firewalld", systems: []string{"redhat"}, query: "firewall-cmd --state | grep -x running", reload: "firewall-cmd --reload"},
	{name: "swap", systems: []string{"ubuntu24"}, query: "grep -o '^/[^ ]*' /proc/swaps"},
}

// allConfined returns a command that succeeds if all containers have a label. Workers have some.
// containerd gives the sandbox of a pod no profile of AppArmor. The controller of policies asks for SELinux's type spc_t.
func allConfined(label string) string {
	return `pids=$(/opt/muster/bin/ctr -n k8s.io tasks list | awk '$3 == "RUNNING" {print $2}') && { test -n "$pids" || grep -q ^cp- /etc/hostname; } &&
		for pid in $pids; do grep -qx pause /proc/$pid/comm || grep -aF '` + label + `' /proc/$pid/attr/current ||
			{ grep -qx kube-network-po /proc/$pid/comm && grep -aF :spc_t: /proc/$pid/attr/current; } ||
			{ cat /proc/$pid/attr/current >&2; exit 1; }; done`
}

func (p protection) read(t *testing.T, u *user, machine string) string {
	t.Helper()
	return u.on(t, machine, "{ "+p.query+"; } 2>/dev/null; true")
}

// protections returns those that are on, which include all that the machine's system of the lab has.
func (u *user) protections(t *testing.T, m lab.Status) []protection {
	t.Helper()
	var on []protection
	for _, p := range knownProtections {
		if p.settings = p.read(t, u, m.Name); p.settings != "" {
			t.Logf("%s has %s", m.Name, p.name)
			on = append(on, p)
		} else if slices.Contains(p.systems, m.System) {
			t.Errorf("%s is off on %s", p.name, m.Name)
		}
	}
	return on
}

// protected checks the hosts' own protections, and the sandboxes of muster's services.
func (s servers) protected(t *testing.T) {
	for _, m := range s.machines {
		for _, p := range m.protections {
			if now := p.read(t, s.user, m.Name); now != p.settings {
				t.Errorf("%s of %s has changed:\n%s", p.name, m.Name, difference(p.settings+"\n", now+"\n"))
			}
			if p.holds != "" {
				s.on(t, m.Name, p.holds)
			}
			if p.inLab != "" && slices.Contains(p.systems, m.System) {
				s.on(t, m.Name, p.inLab)
			}
		}
		s.sandboxed(t, m.Name)
		if s.lab != nil && s.on(t, m.Name, "systemctl show --value -p NeedDaemonReload kubelet.service") != "no" {
			t.Errorf("systemctl on %s warns of changed unit files", m.Name)
		}
	}
	s.confined(t, "app=hello")
	s.confined(t, "k8s-app=kube-dns")
}

// confined checks that the containers of some pods have the labels of their hosts' protections.
func (s servers) confined(t *testing.T, selector string) {
	containers := s.kubectl(t, "get", "pods", "-A", "-l", selector, "--field-selector", "status.phase=Running",
		"-o", `jsonpath={range .items[*]}{.spec.nodeName}/{.status.containerStatuses[0].containerID} {end}`)
	if containers == "" {
		t.Errorf("no pod has %s", selector)
	}
	for container := range strings.FieldsSeq(containers) {
		node, id, _ := strings.Cut(container, "/containerd://")
		for _, p := range s.machines[slices.Index(s.names(), node)].protections {
			if p.label == "" {
				continue
			}
			got := s.on(t, node, "cat /proc/$(/opt/muster/bin/ctr -n k8s.io tasks list | awk '/^"+id+"/ {print $2}')/attr/current")
			if !strings.Contains(got, p.label) {
				t.Errorf("%s on %s has the label %q, want %q", selector, node, got, p.label)
			}
		}
	}
}

func (s servers) sandboxed(t *testing.T, machine string) {
	for _, unit := range []string{"flanneld", "muster-proxier"} {
		root := "/proc/$(systemctl show --value -p MainPID " + unit + ")/root"
		seen := s.on(t, machine, "cd "+root+" && ls -d etc/muster etc/muster/cluster etc/shadow etc/ssh etc/kubernetes/pki/ca.key run/systemd/private var/lib/muster 2>/dev/null; true")
		if seen != "etc/muster" {
			t.Errorf("%s on %s sees %q", unit, machine, seen)
		}
	}
	s.on(t, machine, "systemctl start muster-renew")
	// systemd logs the directives that it ignores.
	if ignored := s.on(t, machine, "journalctl -q -o cat _PID=1 | grep '^/etc/systemd/system/' || true"); ignored != "" {
		t.Errorf("systemd of %s objects:\n%s", machine, ignored)
	}
}

func (s servers) reloadFirewalls(t *testing.T) {
	for _, m := range s.machines {
		for _, p := range m.protections {
			if p.reload != "" {
				s.on(t, m.Name, p.reload)
			}
		}
	}
	s.runsAgain(t, 30*time.Second)
	s.answers(t)
}

// denials prints what the security modules have denied since the first boot, without what differs
// between two denials of one kind.
const denials = `{ journalctl -q -o cat _TRANSPORT=kernel _TRANSPORT=audit; cat /var/log/audit/audit.log* 2>/dev/null; } |
	grep -aE 'apparmor="DENIED"|avc: +denied.*permissive=0|SELINUX_ERR' |
	sed -E 's/.*(apparmor=|avc: |SELINUX_ERR)/\1/; s/ (pid|ino|name|dev|path|spid|tpid|dest)=[^ ]*//g' | sort -u`
