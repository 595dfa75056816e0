// SPDX-License-Identifier: Apache-2.0

package fakefleet_test

import (
	"errors"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// A program has the guards of the commands without asking for them.
func TestWorkflowsOfAProgram(t *testing.T) {
	f, err := fakefleet.Start(fakefleet.Options{Dir: fakefleet.TempDir(t), ControlPlanes: 1, Workers: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, variable := range f.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	c, err := cluster.Open(f.InventoryPath(), cluster.Options{Events: func(cluster.Event) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, w2 := t.Context(), cluster.Remove{Hosts: []string{"w-2"}}
	if d, err := c.Drift(ctx, cluster.Converge{}); err != nil || len(d.Drifted) != 3 {
		t.Fatalf("drift of bare hosts: %v, %v", d.Drifted, err)
	}
	if _, err := c.Init(ctx); err != nil {
		t.Fatal(err)
	}
	_, removal := c.Remove(ctx, w2)
	_, _, reset := c.Reset(ctx, cluster.ResetOptions{})
	if !errors.Is(removal, cluster.ErrNotConfirmed) || !errors.Is(reset, cluster.ErrNotConfirmed) {
		t.Fatalf("without Confirm: %v, and %v", removal, reset)
	}
	if _, err := c.Upgrade(ctx, cluster.VersionOptions{To: kubernetes.Releases()[2].Version}); !errors.Is(err, cluster.ErrNothingChanged) {
		t.Fatalf("upgrade without a bundle: %v", err)
	}
	if r, err := c.Apply(ctx, cluster.ApplyOptions{}); err != nil || !r.Done || r.Report.Changed > 0 {
		t.Fatalf("after the refusals, %d steps have changed: %v", r.Report.Changed, err)
	}
	c.Options.Confirm = cluster.Yes
	if r, err := c.Remove(ctx, w2); err != nil || len(r.Question.Losses) == 0 {
		t.Fatalf("remove: %v, after the question %q", err, r.Question)
	}
	// Neither the host that was reset, nor Drift's connections, nor a host that was off affect later calls.
	if _, err := c.Drift(ctx, cluster.Converge{}); err != nil {
		t.Fatal(err)
	}
	f.Machine("w-1").PowerOff()
	if _, err := c.Observe(ctx); !cluster.Unreachable(err) {
		t.Fatalf("observe without w-1: %v", err)
	}
	if err := f.Machine("w-1").PowerOn(); err != nil {
		t.Fatal(err)
	}
	if have, err := c.Observe(ctx); err != nil || len(have.Facts) != 3 {
		t.Fatalf("observe after w-1 has returned: %d hosts, %v", len(have.Facts), err)
	}
	if r, err := c.Join(ctx, w2.Hosts); err != nil || r.Report.Changed == 0 {
		t.Fatalf("join after the removal: %v", err)
	}
	// No key of this program decrypts the backups.
	if r, _, err := c.Reset(ctx, cluster.ResetOptions{}); !errors.As(err, new(*cluster.UnsavedError)) || r.Done {
		t.Fatalf("reset without a key: %v", err)
	}
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	c.Inventory.Backup.Recipients = []string{key.Recipient().String()}
	if _, err := c.Apply(ctx, cluster.ApplyOptions{}); err != nil {
		t.Fatal(err)
	}
	if r, saved, err := c.Reset(ctx, cluster.ResetOptions{Keys: []age.Identity{key}}); err != nil || !r.Done || len(saved) == 0 {
		t.Fatalf("reset: %v, with %d backups", err, len(saved))
	}
}
