// SPDX-License-Identifier: Apache-2.0

package keeper_test

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/driver"
	"github.com/muster-project/muster/internal/workerpool/keeper"
)

func installed(m *fakefleet.Machine) bool {
	_, err := os.Stat(m.Root + facts.ClusterFile)
	return err == nil
}

func TestSpareIsKnownByItsKey(t *testing.T) {
	w := newWorld(t, 1, 2, withDriver)
	spare, other := w.unused[0], w.unused[1]
	machine := workerpool.Machine{Name: "spare", Addresses: []netip.Addr{spare.Address}}
	w.list = func() (driver.List, error) {
		return driver.List{Borrowed: true, Machines: []workerpool.Machine{machine}}, nil
	}
	for range 2 {
		if m := w.scale(1)[0]; m.Phase != workerpool.Ready {
			t.Fatalf("%+v", m)
		}
		w.scale(0)
	}

	machine.Addresses = []netip.Addr{other.Address}
	if m := w.scale(1, workerpool.BootTime)[0]; m.Phase != workerpool.Joining || installed(other) {
		t.Fatalf("another machine has joined as the spare: %+v", m)
	}
	w.wantFinding("set its hostKey")

	machine.HostKey = other.HostKey()
	if m := w.scale(1)[0]; m.Phase != workerpool.Ready {
		t.Errorf("with its new key: %+v", m)
	}
}

// boot does for a machine what cloud-init does with the user data that a script gets for a member.
func (w *world) boot(k *keeper.Keeper, m *fakefleet.Machine, member string) {
	script := k.Installer.Drivers["batch"].(driver.Script)
	script.Path = filepath.Join(w.t.TempDir(), "driver")
	must(w.t, os.WriteFile(script.Path, []byte("#!/bin/sh\ncat >\"$0.input\"\n"), 0o700))
	must(w.t, script.Create(w.t.Context(), member))
	text, err := os.ReadFile(script.Path + ".input")
	must(w.t, err)
	var data struct {
		Users []struct {
			Keys []string `json:"ssh_authorized_keys"`
		}
	}
	must(w.t, yaml.Unmarshal(text, &data))
	must(w.t, os.MkdirAll(m.Root+"/.ssh", 0o700))
	must(w.t, os.WriteFile(m.Root+"/.ssh/authorized_keys", []byte(data.Users[0].Keys[0]+"\n"), 0o600))
}

func TestNewMachineProvesThatItGotItsUserData(t *testing.T) {
	w := newWorld(t, 1, 3, withDriver)
	w.list = func() (list driver.List, _ error) {
		for name, m := range w.running {
			list.Machines = append(list.Machines, workerpool.Machine{Name: name, Addresses: []netip.Addr{m.Address}})
		}
		return list, nil
	}
	members := w.scale(3)
	k := w.keeper(0)
	w.boot(k, w.running[members[0].Name], members[0].Name)
	w.boot(k, w.running[members[1].Name], members[0].Name)
	members = w.scale(3, workerpool.BootTime)
	if members[0].Phase != workerpool.Ready {
		t.Errorf("with its own user data: %+v", members[0])
	}
	for _, m := range members[1:] {
		if m.Phase != workerpool.Joining || m.Machine.HostKey != "" || installed(w.running[m.Name]) {
			t.Errorf("without its own user data: %+v", m)
		}
	}
	w.wantFinding("user data")
}
