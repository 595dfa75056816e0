// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/internal/evidence"
	"github.com/muster-project/muster/internal/lab"
)

// user is somebody with muster, kubectl, a lab and an inventory file.
type user struct {
	lab       *lab.Lab // nil with the machines of -inventory
	hosts     hosts
	dir       string // with both programs
	source    string // the working directory of an earlier muster, which builds from the tree that it is run in
	inventory string // a copy that tests may change
	config    string // kubeconfig
	env       []string
}

// hosts gives access to machines, by their names: to those of a lab, or to ownMachines.
type hosts interface {
	Run(ctx context.Context, name, command string) (stdout string, err error)
	Dial(ctx context.Context, address string) (net.Conn, error)
	Reboot(ctx context.Context, name string) error
	// Kill takes the machine's member of etcd down, until Start.
	Kill(ctx context.Context, name string) error
	Start(ctx context.Context, name string) error
}

// programs builds muster from a source tree, and a bundle with it. It returns the
// directory of the programs.
func programs(t *testing.T, source string, env ...string) string {
	t.Helper()
	dir := t.TempDir()
	muster := filepath.Join(dir, "muster")
	for _, args := range [][]string{
		{"go", "build", "-trimpath", "-o", muster, "./cmd/muster"},
		{muster, "bundle", "build"},
		{muster, "bundle", "extract", "kubectl", "--to", dir},
	} {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir, cmd.Env = source, append(os.Environ(), env...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}
	return dir
}

// newUser boots a lab and hands it to somebody.
func newUser(t *testing.T, spec lab.Spec) *user {
	t.Helper()
	dir := programs(t, "../..")
	ctx := t.Context()
	if err := lab.Down(ctx, spec.Name); err != nil {
		t.Fatalf("take an earlier lab down: %v", err)
	}
	for i, m := range spec.Machines {
		spec.Machines[i].System = cmp.Or(m.System, os.Getenv("MUSTER_E2E_SYSTEM"))
	}
	spec.Forwarder = []string{filepath.Join(dir, "muster"), "lab", "forward"}
	l, err := lab.Up(ctx, spec, func(e lab.Event) { t.Log(e) })
	if err != nil {
		t.Fatalf("boot the lab: %v", err)
	}
	t.Cleanup(func() {
		evidence.Keep(t, l)
		if t.Failed() && os.Getenv("MUSTER_E2E_KEEP") != "" {
			t.Logf("lab %s is left up", spec.Name)
			return
		}
		if t.Failed() {
			logConsoles(t, l, spec.Machines)
		}
		if err := l.Down(context.Background()); err != nil {
			t.Errorf("take the lab down: %v", err)
		}
	})
	loadCores(t)
	u := userIn(dir)
	u.lab, u.hosts, u.env = l, l, append(u.env, "MUSTER_SUDO_PASSWORD="+lab.SudoPassword)
	data, err := os.ReadFile(l.Inventory())
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(u.inventory, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return u
}

// logConsoles logs the end of each machine's console log, which is deleted with the lab. Only that shows a kernel panic.
func logConsoles(t *testing.T, l *lab.Lab, machines []lab.Machine) {
	const lastLines = 60
	for _, m := range machines {
		var text []byte
		path, err := l.Console(m.Name)
		if err == nil {
			text, err = os.ReadFile(path)
		}
		if err != nil {
			t.Logf("read the console log of %s: %v", m.Name, err)
			continue
		}
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		lines = slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, "veth") }) // several for each pod
		t.Logf("console of %s:\n%s", m.Name, strings.Join(lines[max(0, len(lines)-lastLines):], "\n"))
	}
}

// userIn returns a user without machines, whose files are in the directory of the programs.
func userIn(dir string) *user {
	u := &user{dir: dir, inventory: filepath.Join(dir, "muster.yaml"), config: filepath.Join(dir, "kubeconfig")}
	u.env = append(os.Environ(), "MUSTER_INVENTORY="+u.inventory, "KUBECONFIG="+u.config, "XDG_CONFIG_HOME="+filepath.Join(dir, ".config"), "XDG_DATA_HOME="+filepath.Join(dir, ".local/share"))
	return u
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// result is what a command came to.
type result struct {
	stdout, stderr string
	code           int
	took           time.Duration
}

func (r result) String() string {
	return fmt.Sprintf("exit %d after %.1fs\n-- stdout\n%s-- stderr\n%s", r.code, r.took.Seconds(), r.stdout, r.stderr)
}

// run runs a program to its end; interrupt, if not zero, is when Ctrl-C comes.
func (u *user) run(t *testing.T, program string, interruptAt string, args ...string) result {
	t.Helper()
	return u.runUntil(t, interruptAt, func(p *os.Process) { _ = p.Signal(syscall.SIGINT) }, program, args...)
}

// runUntil runs a program to its end, and calls event once it has printed a text to stderr.
func (u *user) runUntil(t *testing.T, text string, event func(*os.Process), program string, args ...string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 40*time.Minute)
	defer cancel()
	return u.runIn(ctx, t, text, event, program, args...)
}

// runIn is runUntil for a program that is killed when ctx ends; its code is -1 then.
func (u *user) runIn(ctx context.Context, t *testing.T, text string, event func(*os.Process), program string, args ...string) result {
	t.Helper()
	cmd := exec.CommandContext(ctx, filepath.Join(u.dir, program), args...)
	cmd.Dir, cmd.Env = u.source, u.env
	var stdout bytes.Buffer
	stderr := watcher{want: text, hit: func() { event(cmd.Process) }}
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	start := time.Now()
	err := cmd.Run()
	r := result{stdout: stdout.String(), stderr: stderr.seen.String(), took: time.Since(start)}
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		r.code = exit.ExitCode()
	} else if err != nil && ctx.Err() != nil { // it has not started, or has ended at that moment
		r.code = -1
	} else if err != nil {
		t.Fatalf("%s %s: %v", program, strings.Join(args, " "), err)
	}
	return r
}

// watcher keeps what is written and acts once when a text has been seen.
type watcher struct {
	seen bytes.Buffer
	want string
	hit  func()
}

func (w *watcher) Write(p []byte) (int, error) {
	n, err := w.seen.Write(p)
	if w.want != "" && strings.Contains(w.seen.String(), w.want) {
		w.want = ""
		w.hit()
	}
	return n, err
}

// muster runs muster, which must succeed.
func (u *user) muster(t *testing.T, args ...string) result {
	t.Helper()
	r := u.run(t, "muster", "", args...)
	if r.code != 0 {
		t.Fatalf("muster %s: %s", strings.Join(args, " "), r)
	}
	return r
}

// client runs a program, which must succeed, and returns what it printed.
func (u *user) client(t *testing.T, program string, args ...string) string {
	t.Helper()
	r := u.run(t, program, "", args...)
	if r.code != 0 {
		t.Fatalf("%s %s: %s", program, strings.Join(args, " "), r)
	}
	return r.stdout
}

// kubectl runs kubectl, which must succeed, and returns what it printed.
func (u *user) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return strings.TrimSpace(u.client(t, "kubectl", args...))
}

// on runs a shell command on a machine as root, apart from everything that muster does.
func (u *user) on(t *testing.T, machine, command string) string {
	t.Helper()
	out, err := u.hosts.Run(t.Context(), machine, command)
	if err != nil {
		t.Fatalf("%s: %s: %v\n%s", machine, command, err, out)
	}
	return strings.TrimSpace(out)
}

// fileWith returns the path of a new file. One in t.TempDir could have commas, at which kubectl splits it.
func (u *user) fileWith(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(u.dir, rand.Text())
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// slowest is how much longer than usual things may take. Where a computer
// emulates what User Mode Linux asks of it, a system call of a lab machine takes
// twenty times as long, and an install five times.
const slowest = 6

// eventually asks until the answer is nil or the time is over.
func eventually(t *testing.T, within time.Duration, what string, ask func() error) {
	t.Helper()
	deadline := time.Now().Add(slowest * within)
	for {
		err := ask()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within %s: %v", what, within, err)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

// unitsFunction defines the shell function units, which repeats systemctl: a busy
// machine's systemd may not answer in time.
const unitsFunction = `units() { until systemctl "$@" --no-legend --no-pager; do sleep 1; done; }`

// state describes a machine by its own tools, not by muster's snapshot: two
// descriptions of an untouched machine are equal.
const state = unitsFunction + `
systemctl is-system-running --wait >/dev/null
find /etc /opt /usr/local /root /home -xdev \( -path /etc/mtab -o -name '*-' -path '/etc/*' -o -name .pwd.lock \) -prune -o -printf '%p %M %u %l\n' | sort
find /var/lib /var/log /run -xdev -maxdepth 1 -printf '%p %M %u\n' | sort
find /etc -xdev -type f ! -name '*-' ! -name .pwd.lock -exec sha256sum {} + | sort -k2
ip -o link | sed 's/^[0-9]*: //; s/ qlen.*//; s/@.*mtu/ mtu/'
ip -o addr | awk '{print $2, $3, $4}'
ip route show table all | sed 's/expires [0-9a-z]*//' | sort; ip -6 route show table all | sed 's/expires [0-9a-z]*//' | sort
ip rule; ip -6 rule
nft --stateless list ruleset
iptables-save | grep -v '^[#:]' ; ip6tables-save | grep -v '^[#:]'
# A reset leaves this module loaded. With it, its settings are compared below.
modprobe ip_vs
ipvsadm -Sn
ipset list -n 2>/dev/null
# logind has a mount, a scope and a slice for each login by SSH.
awk '{print $5}' /proc/self/mountinfo | grep -v '^/run/user/' | sort
units list-unit-files | awk '{print $1, $2}' | grep -v '^session-' | sort
# NetworkManager's helpers start on demand: its dispatcher ends when idle, wait-online stays active.
units list-units --plain --type=service,slice,scope --state=active,failed,activating | awk '{print $1}' | grep -v -e session -e user@ -e user-runtime -e systemd- -e 'user-[0-9]' -e NetworkManager- | sort
sysctl -a 2>/dev/null | grep -E '^(net.ipv4.(ip_forward|vs)|net.bridge|vm.dirty_(bytes|ratio)|vm.overcommit_memory|vm.panic_on_oom|kernel.panic|fs.inotify|kernel.keys|net.ipv4.conf.(all|default).(rp_filter|route_localnet|arp)|net.ipv6.conf.(all|default|vec0).(forwarding|accept_ra) )' | grep -v sync_qlen_max
getent passwd; getent group
ip netns list
# systemd 247 creates the groups of active units when it first needs a controller. The units are compared above.
find /sys/fs/cgroup -maxdepth 2 -type d | grep -v -e user -e session -e systemd- -e NetworkManager- | grep -vF -e "$(units list-units --plain --state=active | awk '{print "/" $1}')" | sort
`

func (u *user) states(t *testing.T, machines ...string) map[string]string {
	t.Helper()
	all := make(map[string]string)
	for _, m := range machines {
		all[m] = u.on(t, m, state)
	}
	return all
}

// difference shows which lines two texts do not share.
func difference(before, after string) string {
	count := make(map[string]int)
	for line := range strings.Lines(before) {
		count[line]--
	}
	for line := range strings.Lines(after) {
		count[line]++
	}
	var out strings.Builder
	for line, n := range count {
		switch {
		case n < 0:
			out.WriteString("- " + line)
		case n > 0:
			out.WriteString("+ " + line)
		}
	}
	return out.String()
}
