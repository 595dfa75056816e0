// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/lab"
)

// TestFleet installs, upgrades and changes three clusters of one machine each in waves. A fault in the second one keeps the third
// as it is, and after a repair the same command continues.
func TestFleet(t *testing.T) {
	var machines []lab.Machine
	for _, name := range []string{"cp-1", "cp-2", "cp-3"} {
		machines = append(machines, lab.Machine{Name: name, Roles: []string{"control-plane", "etcd", "worker"}, MemoryMiB: 1536})
	}
	u := newUser(t, lab.Spec{Name: "e2e-fleet", Machines: machines})
	f := &fleet{user: u, dir: filepath.Join(u.dir, "clusters")}
	must(t, os.Mkdir(f.dir, 0o700))
	after, before := kubernetes.Releases()[0].Version, kubernetes.Releases()[1].Version
	f.build(t, before)
	f.write(t, before, 110)
	t.Log(f.muster(t, "fleet", "check", f.dir))
	f.follow(t, "fleet.md", "Change them in waves", func(r *runbook) {
		applyInWaves(r, 0)
		r.do("muster fleet status clusters/")
	})
	t.Log(f.muster(t, "fleet", "certs", f.dir))
	f.follow(t, "fleet.md", "If a cluster fails", func(r *runbook) {
		f.stops(r, before, after)
		f.removeFault(r.t, "cp-2", "kubelet")
		applyInWaves(r, 0)
		f.versions(r.t, map[string]string{"cp-1": after, "cp-2": after, "cp-3": after})
		r.do("muster fleet status clusters/")
	})
	stage(t, "Ctrl-C in the second wave", func(t *testing.T) {
		f.write(t, after, 98)
		apply := append([]string{"fleet", "apply", f.dir}, strings.Fields(waves)...)
		r := f.run(t, "muster", "wave 2 of 3", apply...)
		if r.code != 130 || !strings.Contains(r.stderr, "untouched: fleet-3") {
			t.Errorf("Ctrl-C: %s", r)
		}
		f.pods(t, map[string]int{"cp-1": 98, "cp-3": 110})
		t.Log(r, f.muster(t, apply...))
		f.pods(t, map[string]int{"cp-1": 98, "cp-2": 98, "cp-3": 98})
	})
	stage(t, "a command on all hosts", func(t *testing.T) {
		r := f.muster(t, "fleet", "exec", f.dir, "--", "hostname")
		for i := range 3 {
			if want := fmt.Sprintf("fleet-%d/cp-%[1]d | cp-%[1]d\n", i+1); !strings.Contains(r.stdout, want) {
				t.Errorf("no %q in %s", want, r)
			}
		}
	})
}

// fleet is the clusters fleet-1 on cp-1, and so on, with a directory of their inventories.
type fleet struct {
	*user
	dir string
}

// write writes an inventory for each machine of the lab's.
func (f *fleet) write(t *testing.T, version string, maxPods int) {
	t.Helper()
	for i := range 3 {
		var inventory map[string]any
		if err := yaml.Unmarshal([]byte(f.file(t)), &inventory); err != nil {
			t.Fatal(err)
		}
		delete(inventory, "api") // the address of the lab's first machine
		name := fmt.Sprintf("fleet-%d", i+1)
		inventory["cluster"], inventory["labels"] = name, map[string]string{"site": name}
		inventory["hosts"] = inventory["hosts"].([]any)[i : i+1]
		inventory["kubernetes"], inventory["kubelet"] = version, map[string]int{"maxPods": maxPods}
		text, err := yaml.Marshal(inventory)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(f.dir, name+".yaml"), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

const waves = "--yes --waves canary,50%,100% --settle 5s"

// applyInWaves runs the command that is repeated. It returns its output.
func applyInWaves(r *runbook, code int) string {
	return r.ends(code, "muster fleet apply", "apply", "apply clusters/ "+waves)
}

const kubeletConfiguration = "/var/lib/kubelet/config.yaml"

// pods checks how many pods the kubelets of machines are configured for.
func (f *fleet) pods(t *testing.T, want map[string]int) {
	t.Helper()
	for machine, n := range want {
		if got := f.on(t, machine, "grep -o 'maxPods[^0-9]*[0-9]*' "+kubeletConfiguration+" | grep -o '[0-9]*$'"); got != fmt.Sprint(n) {
			t.Errorf("%s has maxPods %q, want %d", machine, got, n)
		}
	}
}

// versions checks which versions the running kubelets and API servers of machines have.
func (f *fleet) versions(t *testing.T, want map[string]string) {
	t.Helper()
	for machine, version := range want {
		for _, unit := range []string{"kubelet", "kube-apiserver"} {
			running := `(exec -a ` + unit + ` /proc/$(systemctl show --value -p MainPID ` + unit + `)/exe --version)`
			if got := f.on(t, machine, "bash -c '"+running+"'"); got != "Kubernetes v"+version {
				t.Errorf("%s of %s is %q, want %s", unit, machine, got, version)
			}
		}
	}
}

// stops has the new kubelet of the second cluster not start.
func (f *fleet) stops(r *runbook, before, after string) {
	t := r.t
	const fingerprint = `find /etc /opt /var/lib/muster ` + kubeletConfiguration + ` -xdev -type f -printf '%p %T@ %C@\n' | sort | sha256sum; ` +
		`systemctl show -p ExecMainStartTimestampMonotonic etcd kube-apiserver containerd kubelet`
	f.plantFault(t, "cp-2", "kubelet", after)
	untouched := f.on(t, "cp-3", fingerprint)
	f.write(t, after, 110)
	t.Log(f.muster(t, "fleet", "plan", f.dir))
	contains(t, applyInWaves(r, 5), "muster: fleet-2: cp-2: kubelet", "untouched: fleet-3")
	if now := f.on(t, "cp-3", fingerprint); now != untouched {
		t.Errorf("cp-3 was changed:\n%s\n%s", untouched, now)
	}
	f.versions(t, map[string]string{"cp-1": after, "cp-3": before})
}
