// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/lab"
)

// transfers is what a run with -o json reports of them.
type transfers struct {
	BytesSent, BytesOfNode, BytesShared int64
	SharingFaults                       []string
}

func (u *user) transfers(t *testing.T, args ...string) transfers {
	t.Helper()
	r := u.muster(t, append(args, "-o", "json")...)
	var got transfers
	if err := json.Unmarshal([]byte(r.stdout), &got); err != nil {
		t.Fatalf("%v: %s", err, r)
	}
	t.Logf("muster %s after %.0fs: %+v\n%s", args[0], r.took.Seconds(), got, r.stderr)
	return got
}

// TestHostsShareTheBundle installs three hosts, joins a fourth, and repairs that behind a firewall.
func TestHostsShareTheBundle(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-share", Machines: lab.Standard(1, 3, 0, 1536)})
	machines := []string{"cp-1", "w-1", "w-2", "w-3"}
	before := u.states(t, machines...)
	u.edit(t, "\nhosts:\n", "\nshareBundle: always\nhosts:\n")
	all, err := os.ReadFile(u.inventory)
	if err != nil {
		t.Fatal(err)
	}
	first, _, found := strings.Cut(string(all), "  - name: w-3")
	if err := os.WriteFile(u.inventory, []byte(first), 0o600); err != nil || !found {
		t.Fatalf("remove w-3 from %s: %v", all, err)
	}
	install := u.transfers(t, "init")
	if install.BytesShared < install.BytesSent/4 {
		t.Error("the third host has not got its programs from the others")
	}

	if err := os.WriteFile(u.inventory, all, 0o600); err != nil {
		t.Fatal(err)
	}
	join := u.transfers(t, "apply")
	if join.BytesOfNode != 0 || join.BytesSent > join.BytesShared/2 {
		t.Error("the programs of w-3 are not from the running hosts")
	}

	u.on(t, "w-3", "rm $(readlink -f /opt/muster/bin/ctr); nft 'add table inet closed; add chain inet closed out { type filter hook output priority 0; }; add rule inet closed out tcp dport 7446 drop'")
	if repair := u.transfers(t, "apply"); repair.BytesShared != 0 || repair.BytesSent == 0 || len(repair.SharingFaults) != 2 {
		t.Error("behind a firewall, w-3 has not tried two hosts and then the operator")
	}
	u.on(t, "w-3", "nft delete table inet closed")
	u.kubectl(t, "wait", "--for=condition=Ready", "node", "--all", "--timeout=2m")
	for _, m := range machines {
		if left := u.on(t, m, "ss -Hltn sport = :7446; find /proc/[0-9]*/fd -lname '/opt/#*' 2>/dev/null; true"); left != "" {
			t.Errorf("%s after the run: %s", m, left)
		}
	}

	t.Log(u.muster(t, "reset", "--yes"))
	for m, after := range u.states(t, machines...) {
		if diff := difference(before[m], after); diff != "" {
			t.Errorf("%s differs after the reset:\n%s", m, diff)
		}
	}
}

// TestTenHosts installs the fewest hosts that share the bundle by default, and are announced in one request.
//
//verify:cores 2
func TestTenHosts(t *testing.T) {
	machines := lab.Standard(1, 9, 0, 1024)
	machines[0].MemoryMiB = 2048
	u := newUser(t, lab.Spec{Name: "e2e-ten", Machines: machines})
	if install := u.transfers(t, "init"); install.BytesShared < install.BytesSent {
		t.Error("the hosts have sent less than the operator")
	}
	u.kubectl(t, "wait", "--for=condition=Ready", "node", "--all", "--timeout=2m")
	hosts := func() string {
		return u.kubectl(t, "get", "configmap", "muster-hosts", "-n", "kube-system", "-o", "jsonpath={.data}")
	}
	want := hosts()
	if n := strings.Count(want, "10.77.0."); n != len(machines) {
		t.Errorf("%d hosts are announced: %s", n, want)
	}
	u.kubectl(t, "patch", "configmap", "muster-hosts", "-n", "kube-system", "--type=merge", "-p", `{"data":{"w-3":null}}`)
	u.muster(t, "apply")
	if got := hosts(); got != want {
		t.Errorf("after a repair %s, want %s", got, want)
	}
	u.applyNothing(t, "cp-1", "w-1", "w-2", "w-3", "w-4", "w-5", "w-6", "w-7", "w-8", "w-9")
}
