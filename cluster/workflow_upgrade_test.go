// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/inventory"
)

func TestWayBackNamesTheBackup(t *testing.T) {
	t.Setenv("MUSTER_INVENTORY", "")
	now := time.Date(2026, 12, 25, 12, 0, 0, 0, time.Local)
	var all []Backup
	for i, m := range []backup.Manifest{
		{Kubernetes: "1.37.3", Restorable: true}, {Kubernetes: "1.37.3", Emulated: "1.36"},
		{Kubernetes: "1.37.3", Emulated: "1.36", Restorable: true}, {Kubernetes: "1.36.8", Restorable: true},
	} {
		m.Created = now.Add(-time.Duration(i) * 6 * time.Hour)
		all = append(all, Backup{On: "cp-2", Entry: backup.Entry{Manifest: m, Backup: backup.File{Name: fmt.Sprintf("b%d.backup", i)}}})
	}
	inv := inventory.Inventory{Kubernetes: "1.36.8"}
	got := wayBack(inv, "muster.yaml", all, now)
	const commands = "\n  muster backup download b2.backup\n  set `kubernetes: 1.36.8` in muster.yaml\n  muster restore b2.backup"
	if !strings.HasSuffix(got, commands) || !strings.Contains(strings.ReplaceAll(got, "\n", " "), "on cp-2, from 2026-12-25 00:00, 12 h ago") {
		t.Errorf("got %s", got)
	}
	if got := wayBack(inv, "prod.yaml", all[:2], now); !strings.HasPrefix(got, "No control plane") || !strings.HasSuffix(got, "muster restore -f prod.yaml FILE") {
		t.Errorf("without a backup: %s", got)
	}
}

func TestUpgradeKeepsAnEditDuringItsQuestion(t *testing.T) {
	c := Cluster{File: filepath.Join(t.TempDir(), "muster.yaml")}
	text := "{apiVersion: muster/v1, cluster: demo, kubernetes: 1.36.8, hosts: [{name: a, address: 192.0.2.1, roles: [control-plane, etcd]}]}\n"
	created := os.WriteFile(c.File, []byte(text), 0o600)
	write, err := c.setVersion(kubernetes.Newest().Version)
	if err := errors.Join(created, err, os.WriteFile(c.File, []byte(text+"# mine\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	err = write()
	if got, _ := os.ReadFile(c.File); err == nil || string(got) != text+"# mine\n" {
		t.Errorf("got %v and\n%s", err, got)
	}
}
