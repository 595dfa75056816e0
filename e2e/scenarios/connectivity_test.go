// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// connected tests the connections between all nodes, breaks some, and checks that no test pod and no
// test Service is left, also after Ctrl-C.
func (u *user) connected(t *testing.T) {
	r := u.muster(t, "test", "connectivity")
	t.Logf("%s", r.stdout)
	if !strings.Contains(r.stdout, "All connections between ") {
		t.Errorf("in a cluster that is well: %s", r)
	}
	u.testsLeftNothing(t)

	const fromPods = `iifname != "cni0" ip saddr 10.244.0.0/16 `
	u.finds(t, "pods-mtu", fromPods+"ip length > 1300 drop")
	u.finds(t, "pods-apart", fromPods+"drop")
	u.finds(t, "node-port-fails", "tcp dport 30000-32767 drop")
	u.testsLeftNothing(t)
	u.interruptedTest(t, "test", "connectivity")
	u.testsLeftNothing(t)
}

// testServices returns the names of Services for tests.
func (u *user) testServices(t *testing.T) string {
	t.Helper()
	return u.kubectl(t, "get", "services,endpointslices", "-A", "-l", "muster/test", "-o", "name")
}

func (u *user) testsLeftNothing(t *testing.T) {
	t.Helper()
	if left := u.testServices(t); left != "" {
		t.Errorf("a test has left %s", left)
	}
	for _, machine := range []string{"cp-1", "w-1"} {
		if left := u.on(t, machine, "ls /run/muster/test-pods"); left != "" {
			t.Errorf("a test has left networks of pods on %s: %s", machine, left)
		}
	}
}

// interruptedTest ends a command by Ctrl-C while its test Service exists.
func (u *user) interruptedTest(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(u.dir, "muster"), args...)
	cmd.Env = u.env
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(2 * time.Minute); u.testServices(t) == "" && time.Now().Before(end); {
		time.Sleep(50 * time.Millisecond)
	}
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Errorf("the test has ended before its Service was seen: %v", err)
	}
	if err := cmd.Wait(); err == nil || cmd.ProcessState.ExitCode() != 130 {
		t.Errorf("after Ctrl-C: %v", err)
	}
}

// supported has muster collect what others need, also while no API server runs.
func (u *user) supported(t *testing.T) {
	dir := t.TempDir()
	check := func(name string, files ...string) {
		t.Helper()
		archive := filepath.Join(dir, name+".tar.gz")
		t.Logf("%s", u.muster(t, "support", "--to", archive).stdout)
		out, err := exec.CommandContext(t.Context(), "tar", "-xzf", archive, "-C", dir, "--strip-components=1").CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v", out, err)
		}
		for _, file := range files {
			if info, err := os.Stat(filepath.Join(dir, file)); err != nil || info.Size() < 200 {
				t.Errorf("%s: %v, %v", file, info, err)
			}
		}
		found, err := exec.CommandContext(t.Context(), "grep", "-rlE", "PRIVATE KEY-----|eyJhbGciOi", dir).Output()
		if err == nil {
			t.Errorf("secrets are in %s", found)
		}
	}
	check("well", "hosts/cp-1/journal.txt", "hosts/w-1/network.txt", "hosts/w-1/configuration.txt", "hosts/w-1/pods.txt", "api/events.json", "api/kube-system/pods.json", "facts.json", "status.json")
	u.on(t, "cp-1", "systemctl stop kube-apiserver")
	defer func() {
		u.on(t, "cp-1", "systemctl start kube-apiserver")
		// It refuses users until it knows all roles. The controller manager was stopped with it.
		eventually(t, time.Minute, "the control plane works again", func() error {
			if got := u.on(t, "cp-1", "curl -sk https://127.0.0.1:6443/readyz; systemctl is-active kube-controller-manager || true"); got != "okactive" {
				return errors.New(got)
			}
			return nil
		})
	}()
	check("down", "hosts/cp-1/journal.txt", "status.json")
}

// finds has w-1 drop packets that it receives, and checks that muster names the fault.
func (u *user) finds(t *testing.T, fault, rule string) {
	t.Helper()
	u.on(t, "w-1", "nft add table inet broken && nft 'add chain inet broken in { type filter hook prerouting priority -350; }' && nft 'add rule inet broken in "+rule+"'")
	defer u.on(t, "w-1", "nft delete table inet broken")
	r := u.run(t, "muster", "", "test", "connectivity", "-o", "json")
	var report struct {
		Findings []struct {
			Fault string
			Nodes []string
		}
	}
	if err := json.Unmarshal([]byte(r.stdout), &report); err != nil || r.code != 1 || len(report.Findings) != 1 || report.Findings[0].Fault != fault {
		t.Errorf("with %q on w-1, muster does not name %s alone: %s", rule, fault, r)
	}
}

// allConnect runs `muster test connectivity` with more arguments. Every connection works, with packets of
// the size mtu, in bytes.
func (u *user) allConnect(t *testing.T, mtu int, more ...string) {
	t.Helper()
	r := u.muster(t, append([]string{"test", "connectivity", "-o", "json"}, more...)...)
	var report struct{ Nodes []struct{ MTU int } }
	if err := json.Unmarshal([]byte(r.stdout), &report); err != nil || len(report.Nodes) < 2 {
		t.Fatalf("%v: %s", err, r)
	}
	for _, n := range report.Nodes {
		if n.MTU != mtu {
			t.Fatalf("the MTU is %d, want %d: %s", n.MTU, mtu, r)
		}
	}
}
