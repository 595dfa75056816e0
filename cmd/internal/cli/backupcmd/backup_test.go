// SPDX-License-Identifier: Apache-2.0

package backupcmd

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/clitest"
	"github.com/muster-project/muster/internal/backupcopy/standby"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
)

func TestBackupsAreListed(t *testing.T) {
	now := time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)
	entry := func(on string, age time.Duration, problem string) cluster.Backup {
		b := cluster.Backup{On: on}
		b.Created, b.Revision, b.Restorable, b.Problem = now.Add(-age), 123456, problem == "", problem
		b.Backup = backup.File{Name: "elevenchars-" + b.Created.Format("20060102T150405Z") + "-" + on + ".backup", Size: 12_300_000}
		return b
	}
	var out bytes.Buffer
	if err := printBackups(&out, []cluster.Backup{
		entry("cp-1", 90*time.Second, ""), entry("cp-2", 100*time.Minute, "revision 5, want 6"), entry("cp-1", 7*time.Hour, ""), entry("cp-1", 72*time.Hour, ""),
	}, now); err != nil {
		t.Fatal(err)
	}
	if err := printBackups(&out, nil, now); err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "backups.golden", out.Bytes())
	clitest.Fits(t, out.String())
}

func TestPrintStandby(t *testing.T) {
	now := time.Date(2026, 12, 22, 12, 0, 0, 0, time.Local)
	inv, older := inventory.Inventory{Cluster: "demo", Kubernetes: "1.37.1"}, inventory.Inventory{Cluster: "demo", Kubernetes: "1.36.8"}
	entry := backup.Entry{Manifest: backup.Manifest{Created: now.Add(-130 * time.Minute), Kubernetes: "1.37.3", Restorable: true}, Backup: backup.File{Name: "a"}}
	good := backups.Copies{Host: "cp-1", Report: standby.Report{
		Backups: []backup.Entry{entry}, LastRun: &standby.Run{}, LastTest: &standby.Test{Time: now.Add(-30 * time.Hour)}, FreeBytes: 40e9, MaxAgeSeconds: 46800,
	}}
	bad := backups.Copies{Host: "cp-2", Report: standby.Report{LastRun: &standby.Run{Problem: "no control plane of the primary site answers", Sources: []standby.Answer{
		{Name: "cp-1", Problem: "dial tcp 10.0.0.11:22: i/o timeout"},
	}}, LastTest: &standby.Test{Backup: "demo-20261222T010203Z-cp-1.backup", Problem: "revision 5, want 6"}, FreeBytes: 1e9, MaxAgeSeconds: 46800}}
	var out bytes.Buffer
	for _, st := range []standbyStatus{
		judgeStandby(inv, "standby.yaml", []backups.Copies{good}, nil, now),
		judgeStandby(inv, "standby.yaml", []backups.Copies{good, bad, {Host: "cp-3", Problem: "reach 10.1.0.13:22: no answer within 15s"}}, []string{"w-1: 3 binaries and images of the bundle are not there: run `muster standby setup`"}, now),
		judgeStandby(inv, "standby.yaml", []backups.Copies{{Host: "cp-1", Joined: true}}, nil, now),
		judgeStandby(older, "standby.yaml", []backups.Copies{good}, nil, now),
	} {
		if err := printStandbyText(&out, st, now); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&out, "== ready: %t\n", st.Ready)
	}
	golden.Equal(t, "standby.golden", out.Bytes())
	clitest.Fits(t, out.String())
}
