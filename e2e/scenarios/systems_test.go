// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/lab"
)

// TestSystems has each system of the lab as a control plane and as a worker.
func TestSystems(t *testing.T) {
	for _, pair := range []struct {
		control, worker string
		sourceCheck     bool
	}{
		{"redhat", "ubuntu24", false},
		{"ubuntu24", "redhat", true},
		{"ubuntu22", "next", false},
		{"next", "hardened", true},
		{"hardened", "ubuntu22", false},
	} {
		t.Run(pair.control, func(t *testing.T) {
			// Without the check of sources the worker joins, for which a firewall needs new rules.
			s := newServers(t, lab.Spec{Name: "e2e-" + pair.control, SourceCheck: pair.sourceCheck, Machines: []lab.Machine{
				{Name: "cp-1", System: pair.control}, {Name: "w-1", System: pair.worker, Spare: !pair.sourceCheck},
			}})
			inOrder(t, []part{
				{"init", s.install},
				{"sample answers", s.sample},
				{"protections are on", s.protected},
				{"second apply writes nothing", s.unchanged},
				{"closed directories are repaired", s.modesRepaired},
				{"firewalls are reloaded", s.reloadFirewalls},
				{"services are restarted", s.restartServices},
				{"reboot", s.rebootAll},
				{"reset leaves nothing", s.leave},
			})
		})
	}
}

// servers is a user whose machines have any of the lab's systems. Its methods need neither curl
// nor procps there.
type servers struct {
	*user
	machines []lab.Status
	bare     map[string]string // see user.states
	denied   map[string]string // what Debian's policy denies to Debian's own programs at boot
}

func newServers(t *testing.T, spec lab.Spec) servers {
	t.Helper()
	s := servers{user: newUser(t, spec)}
	var err error
	if s.machines, err = s.lab.Machines(); err != nil {
		t.Fatal(err)
	}
	s.bare, s.denied = s.states(t, s.names()...), map[string]string{}
	for _, name := range s.names() {
		s.denied[name] = s.on(t, name, denials) + "\n"
	}
	return s
}

func (s servers) names() []string {
	var all []string
	for _, m := range s.machines {
		all = append(all, m.Name)
	}
	return all
}

// install checks and installs the cluster, and joins the spare machines.
func (s servers) install(t *testing.T) {
	if r := s.muster(t, "check"); regexp.MustCompile(`\b(firewall|forwarding|selinux|apparmor|facts)\b`).MatchString(r.stdout) {
		t.Errorf("check warns of what muster handles: %s", r)
	}
	t.Log(s.muster(t, "init"))
	for _, m := range s.machines {
		if m.Spare {
			s.list(t, m.Name)
			t.Log(s.muster(t, "join", m.Name))
		}
	}
	s.allReady(t, s.names()...)
}

func (s servers) sample(t *testing.T) {
	s.muster(t, "sample")
	for _, p := range s.pods(t, "app=hello") {
		if got := s.kubectl(t, "exec", p.name, "--", "hostname"); got != p.name {
			t.Errorf("exec in %s: %q", p.name, got)
		}
		if got := s.kubectl(t, "logs", p.name); !strings.Contains(got, "Started HTTP server") {
			t.Errorf("logs of %s: %q", p.name, got)
		}
	}
	// The control plane has none of the pods, as with the Service of a webhook.
	service := s.kubectl(t, "get", "service", "hello", "-o", "jsonpath={.spec.clusterIP}")
	s.on(t, "cp-1", "timeout 30 bash -c ': >/dev/tcp/"+service+"/80'")
	s.answers(t)
}

// answers requests the sample's NodePort on each machine from outside the cluster, until both pods
// have answered there.
func (s servers) answers(t *testing.T) {
	t.Helper()
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return s.lab.Dial(ctx, address) },
	}}
	for _, m := range s.machines {
		pods := map[string]bool{}
		eventually(t, 30*time.Second, "the NodePort of "+m.Name, func() error {
			r, err := client.Get(fmt.Sprintf("http://%s:30080/hostname", m.Address))
			if err != nil {
				return err
			}
			defer r.Body.Close()
			name, err := io.ReadAll(r.Body)
			if pods[string(name)] = true; err == nil && len(pods) < 2 {
				err = fmt.Errorf("only %s answers", name)
			}
			return err
		})
	}
}

// containers returns the IDs of the running containers.
func (s servers) containers(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	for _, m := range s.machines {
		all.WriteString(s.on(t, m.Name, "/opt/muster/bin/ctr -n k8s.io tasks list | awk '$3 == \"RUNNING\" {print $1, $2}' | sort") + "\n")
	}
	return all.String()
}

// protections are commands that succeed on a system whose protections are on.
var protections = map[string][]string{
	"ubuntu22": {confinedBy("cri-containerd.apparmor.d (enforce)")},
	"ubuntu24": {confinedBy("cri-containerd.apparmor.d (enforce)"), "ufw status verbose | grep 'deny (incoming).*deny (routed)'", "grep swap.img /proc/swaps"},
	"redhat": {
		confinedBy(":container_t:s0:c"), "getenforce | grep Enforcing", "firewall-cmd --state",
		`test -z "$(restorecon -Rnv -e /etc/muster/cni /opt/muster /opt/cni /etc/muster /etc/kubernetes /etc/containerd /etc/systemd/system)"`,
	},
}

// confinedBy returns a command that succeeds if all containers have a label. Workers have some.
// containerd gives the sandbox of a pod no profile of AppArmor.
func confinedBy(label string) string {
	return `pids=$(/opt/muster/bin/ctr -n k8s.io tasks list | awk '$3 == "RUNNING" {print $2}') && { test -n "$pids" || grep -q ^cp- /etc/hostname; } &&
		for pid in $pids; do grep -qx pause /proc/$pid/comm || grep -aF '` + label + `' /proc/$pid/attr/current || { cat /proc/$pid/attr/current >&2; exit 1; }; done`
}

// protected checks the hosts' own protections, and the sandboxes of muster's services.
func (s servers) protected(t *testing.T) {
	for _, m := range s.machines {
		for _, command := range protections[m.System] {
			s.on(t, m.Name, command)
		}
		for _, unit := range []string{"flanneld", "muster-proxier"} {
			root := "/proc/$(systemctl show --value -p MainPID " + unit + ")/root"
			seen := s.on(t, m.Name, "cd "+root+" && ls -d etc/muster etc/shadow etc/ssh etc/kubernetes/pki/ca.key run/systemd/private 2>/dev/null; true")
			if seen != "etc/muster" {
				t.Errorf("%s on %s sees %q", unit, m.Name, seen)
			}
		}
		s.on(t, m.Name, "systemctl start muster-renew")
		// systemd logs the directives that it ignores.
		if ignored := s.on(t, m.Name, "journalctl -q -o cat _PID=1 | grep '^/etc/systemd/system/' || true"); ignored != "" {
			t.Errorf("systemd of %s objects:\n%s", m.Name, ignored)
		}
	}
}

func (s servers) unchanged(t *testing.T) { s.applyNothing(t, s.names()...) }

// modesRepaired closes muster's directories as an install with the umask 077 did.
func (s servers) modesRepaired(t *testing.T) {
	const closed = "find /opt/muster -type d ! -perm -0555"
	s.on(t, "cp-1", "find /opt/muster -type d -exec chmod 0700 {} +")
	s.muster(t, "apply")
	if left := s.on(t, "cp-1", closed); left != "" {
		t.Errorf("still closed:\n%s", left)
	}
}

func (s servers) reloadFirewalls(t *testing.T) {
	for _, m := range s.machines {
		if reload, has := map[string]string{"ubuntu24": "ufw reload", "redhat": "firewall-cmd --reload"}[m.System]; has {
			s.on(t, m.Name, reload)
		}
	}
	s.runsAgain(t, 30*time.Second)
	s.answers(t)
}

// restartServices restarts what administrators and unattended upgrades restart. No container ends.
func (s servers) restartServices(t *testing.T) {
	before := s.containers(t)
	for _, m := range s.machines {
		if out := s.on(t, m.Name, "systemctl restart 'muster*' 2>&1; true"); !strings.Contains(out, "muster-shim.service") {
			t.Errorf("%s: the restart of the shim was not refused: %q", m.Name, out)
		}
		s.on(t, m.Name, "systemctl reload muster-shim")
		if m.System == "ubuntu24" {
			// needrestart looks for programs that were replaced while they run.
			const replace = `p=$(readlink -f /opt/muster/bin/containerd-shim-muster-v2) && cp -p $p $p.new && mv $p.new $p`
			if out := s.on(t, m.Name, replace+" && { needrestart -r a 2>&1; true; }"); !strings.Contains(out, "muster-shim.service") {
				t.Errorf("%s: needrestart did not try the shim:\n%s", m.Name, out)
			}
		}
	}
	s.runsAgain(t, time.Minute)
	if diff := difference(before, s.containers(t)); diff != "" {
		t.Errorf("containers have ended:\n%s", diff)
	}
}

func (s servers) rebootAll(t *testing.T) {
	failed := make(chan error)
	for _, m := range s.machines {
		go func() { failed <- s.lab.Reboot(t.Context(), m.Name) }()
	}
	for range s.machines {
		if err := <-failed; err != nil {
			t.Error(err)
		}
	}
	s.runsAgain(t, 3*time.Minute)
	s.answers(t)
	s.unchanged(t)
}

// denials prints what the security modules have denied since the first boot, without what differs
// between two denials of one kind.
const denials = `{ journalctl -q -o cat _TRANSPORT=kernel _TRANSPORT=audit; cat /var/log/audit/audit.log* 2>/dev/null; } |
	grep -aE 'apparmor="DENIED"|avc: +denied.*permissive=0|SELINUX_ERR' |
	sed -E 's/.*(apparmor=|avc: |SELINUX_ERR)/\1/; s/ (pid|ino|name|dev|path|spid|tpid|dest)=[^ ]*//g' | sort -u`

// leave resets the cluster. Nothing was denied in its whole life, and no file has the password for sudo.
func (s servers) leave(t *testing.T) {
	for _, m := range s.machines {
		// The pattern does not match itself, as sshd or the shell may log this command.
		pattern := "[" + lab.SudoPassword[:1] + "]" + lab.SudoPassword[1:]
		if found := s.on(t, m.Name, "grep -rlI '"+pattern+"' /etc /home /root /tmp /var/lib/muster /var/log 2>/dev/null; journalctl -q | grep -a '"+pattern+"'; true"); found != "" {
			t.Errorf("%s has the password for sudo: %s", m.Name, found)
		}
	}
	s.reset(t, s.bare)
	for _, m := range s.machines {
		if denied := difference(s.denied[m.Name], s.on(t, m.Name, denials)+"\n"); denied != "" {
			t.Errorf("%s has denied:\n%s", m.Name, denied)
		}
	}
}
