// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"slices"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/lab"
)

// TestFiveMembers takes etcd from three members to five, of which two may fail at the same time,
// and back, while a client writes to the API. Some members have hosts of their own: five API
// servers need more than two cores.
func TestFiveMembers(t *testing.T) {
	etcd := []string{"etcd"}
	u := newUser(t, lab.Spec{Name: "e2e-five", Machines: []lab.Machine{
		{Name: "cp-1"}, {Name: "cp-2"}, {Name: "cp-3", Roles: etcd}, {Name: "cp-4", Roles: etcd, Spare: true}, {Name: "cp-5", Roles: etcd, Spare: true},
	}})
	t.Log(u.muster(t, "init"))
	writers := []*outage.Writer{u.write(t, "local-address", u.tunnel(t, "cp-1", "127.0.0.1:7443"))}
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"two members join", func(t *testing.T) {
			u.list(t, "cp-4", "cp-5")
			u.outage(t, writers, func() error { t.Log(u.muster(t, "join", "cp-4", "cp-5")); return nil })
			u.survives(t)
			u.muster(t, "apply") // the balancers of the others know the new servers by the API only
			u.applyNothing(t, "cp-1", "cp-2", "cp-3", "cp-4", "cp-5")
		}},
		{"two lose power", func(t *testing.T) {
			lost := []string{u.leader(t), "cp-5", "cp-4"}
			lost = slices.DeleteFunc(slices.Compact(lost), func(m string) bool { return m == "cp-1" })[:2]
			t.Log(lost)
			u.outage(t, writers, func() error {
				for _, m := range lost {
					if err := u.lab.Kill(t.Context(), m); err != nil {
						return err
					}
				}
				return nil
			})
			for _, m := range lost {
				if err := u.lab.Start(t.Context(), m); err != nil {
					t.Fatal(err)
				}
			}
			u.survives(t)
		}},
		{"a member that hangs is restarted", func(t *testing.T) { u.hungMember(t, "cp-3") }},
		{"two members leave", func(t *testing.T) {
			u.outage(t, writers, func() error { t.Log(u.muster(t, "remove", "cp-4", "cp-5", "--yes")); return nil })
			u.unlist(t, "cp-4", "cp-5")
			u.muster(t, "apply") // the others still expected them
			u.survives(t)
			u.applyNothing(t, "cp-1", "cp-2", "cp-3")
		}},
		{"no write is lost", func(t *testing.T) { u.confirmed(t, writers) }},
	} {
		if !t.Run(part.name, part.run) {
			t.FailNow()
		}
	}
}

// hungMember freezes etcd on a host that is not a node, after shortening the timeout of its watchdog.
func (u *user) hungMember(t *testing.T, machine string) {
	const property = "systemctl show --value etcd -p "
	if got := u.on(t, machine, property+"WatchdogUSec"); got != "10min" {
		t.Errorf("the watchdog's timeout is %s", got)
	}
	const dropIn = "/run/systemd/system/etcd.service.d"
	u.on(t, machine, writeFile(dropIn+"/test.conf", "[Service]\nEnvironment=MUSTER_ETCD_WATCHDOG=15s"))
	pid := u.on(t, machine, "systemctl daemon-reload && systemctl restart etcd && "+property+"MainPID")
	if got := u.on(t, machine, "sleep 20; "+property+"MainPID"); got != pid {
		t.Fatalf("a member that works was restarted: process %s, and then %s", pid, got)
	}
	u.on(t, machine, "rm -r "+dropIn+" && kill -STOP "+pid)
	eventually(t, 15*time.Second, "a new process", func() error {
		_, err := u.lab.Run(t.Context(), machine, "! kill -0 "+pid+" && systemctl is-active etcd")
		return err
	})
	u.on(t, machine, "systemctl daemon-reload && systemctl restart etcd")
}
