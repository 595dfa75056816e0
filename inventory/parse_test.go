// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
)

// TestParse compares each testdata/*.yaml with its golden file: the normal
// form, or the list of faults.
func TestParse(t *testing.T) {
	for _, path := range inputs(t) {
		t.Run(filepath.Base(path), func(t *testing.T) {
			inv, err := inventory.Parse(bytes.NewReader(read(t, path)))
			got := inventory.Marshal(inv)
			if err != nil {
				got = []byte(err.Error() + "\n")
			}
			golden.Equal(t, strings.TrimSuffix(filepath.Base(path), ".yaml")+".golden", got)
		})
	}
}

func TestNormalFormReadsBack(t *testing.T) {
	valid := 0
	for _, path := range inputs(t) {
		inv, err := inventory.Parse(bytes.NewReader(read(t, path)))
		if err != nil {
			continue
		}
		valid++
		again, err := inventory.Parse(bytes.NewReader(inventory.Marshal(inv)))
		if err != nil {
			t.Fatalf("%s: the normal form has faults: %v\n%s", path, err, inventory.Marshal(inv))
		}
		if !reflect.DeepEqual(inv, again) {
			t.Errorf("%s: read back as\n%+v\nwant\n%+v", path, again, inv)
		}
	}
	if valid < 3 {
		t.Errorf("%d valid inputs in testdata; want at least 3", valid)
	}
}

func TestOrderMeansNothing(t *testing.T) {
	head := "apiVersion: muster/v1\ncluster: x\nkubernetes: 1.36.3\n"
	a := `- {name: a, address: 192.0.2.1, roles: [control-plane, etcd], taints: ["x:NoExecute", "b:NoExecute"]}` + "\n"
	b := `- {name: b, address: 192.0.2.2, roles: [worker]}` + "\n"
	aBackwards := `- {taints: ["b:NoExecute", "x:NoExecute"], roles: [etcd, control-plane], address: 192.0.2.1, name: a}` + "\n"
	first, err := inventory.Parse(strings.NewReader(head + "hosts:\n" + a + b))
	if err != nil {
		t.Fatal(err)
	}
	second, err := inventory.Parse(strings.NewReader("hosts:\n" + b + aBackwards + head))
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(first, second) {
		t.Errorf("the order in the file changed the value:\n%s\n%s", inventory.Marshal(first), inventory.Marshal(second))
	}
}

func TestFaultsAreSortedAndTyped(t *testing.T) {
	_, err := inventory.Parse(bytes.NewReader(read(t, "testdata/many-faults.yaml")))
	var faults inventory.Faults
	if !errors.As(err, &faults) {
		t.Fatalf("error is %T; want Faults", err)
	}
	if !slices.IsSortedFunc(faults, func(a, b inventory.Fault) int { return a.Line - b.Line }) {
		t.Error("faults are not sorted by line")
	}
	if faults.ExitCode() != 3 {
		t.Errorf("exit code %d; want 3", faults.ExitCode())
	}
}

func TestParseOfABrokenReader(t *testing.T) {
	_, err := inventory.Parse(iotest.ErrReader(io.ErrClosedPipe))
	if !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v; want the reader's error", err)
	}
	if _, err := inventory.Parse(strings.NewReader(strings.Repeat("# much\n", 1<<20))); !errors.As(err, new(inventory.Faults)) {
		t.Errorf("got %v for a file of 7 MiB; want a fault", err)
	}
}

func TestRolesAndNodeValues(t *testing.T) {
	inv, err := inventory.Parse(bytes.NewReader(read(t, "testdata/full.yaml")))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, h := range inv.WithRole(inventory.Etcd) {
		names = append(names, h.Name)
	}
	if want := []string{"e1", "e2", "e3"}; !slices.Equal(names, want) {
		t.Errorf("etcd hosts %v; want %v", names, want)
	}
	if _, ok := inv.Host("nobody"); ok {
		t.Error("found a host that is not there")
	}
	cp, ok := inv.Host("cp")
	if !ok || !cp.Has(inventory.ControlPlane) || cp.Has(inventory.Worker) {
		t.Fatalf("host cp: %+v, %v", cp, ok)
	}
}

func TestExpandHome(t *testing.T) {
	for in, want := range map[string]string{"~/.ssh/x": "/home/o/.ssh/x", "/a/~/b": "/a/~/b", "x": "x", "~": "~"} {
		if got := inventory.ExpandHome(in, "/home/o"); got != want {
			t.Errorf("ExpandHome(%q) = %q; want %q", in, got, want)
		}
	}
}

func TestPathsBeginAtTheFile(t *testing.T) {
	inv, err := inventory.ParseIn(strings.NewReader(`
apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
ssh: {keys: [keys/k, ~/k, /k], knownHosts: known, bastion: {host: 192.0.2.9, key: jump}}
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
- {name: w-1, address: 192.0.2.2, roles: [worker]}
`), "clusters/a")
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range inv.Hosts {
		if s := h.SSH; !slices.Equal(s.Keys, []string{"clusters/a/keys/k", "~/k", "/k"}) || s.KnownHosts[0] != "clusters/a/known" || s.Bastion.Keys[0] != "clusters/a/jump" {
			t.Errorf("%s: %+v, %+v", h.Name, s, s.Bastion)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, path := range inputs(f) {
		f.Add(read(f, path))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		inv, err := inventory.Parse(bytes.NewReader(data))
		if err != nil {
			checkFaults(t, err, inventory.MostLines(data))
			return
		}
		again, err := inventory.Parse(bytes.NewReader(inventory.Marshal(inv)))
		if err != nil {
			t.Fatalf("the normal form has faults: %v\n%s", err, inventory.Marshal(inv))
		}
		if !reflect.DeepEqual(inv, again) {
			t.Fatalf("read back as\n%s\nwant\n%s", inventory.Marshal(again), inventory.Marshal(inv))
		}
	})
}

func checkFaults(t *testing.T, err error, lines int) {
	t.Helper()
	var faults inventory.Faults
	if !errors.As(err, &faults) || len(faults) == 0 {
		t.Fatalf("error is %T with %v; want faults", err, err)
	}
	for _, f := range faults {
		if f.Problem == "" || f.Line < 0 || f.Line > lines+1 {
			t.Fatalf("fault %+v in a file of %d lines", f, lines)
		}
	}
}

func BenchmarkParse1000Hosts(b *testing.B) {
	data := thousand()
	b.SetBytes(int64(len(data)))
	for b.Loop() {
		if _, err := inventory.Parse(bytes.NewReader(data)); err != nil {
			b.Fatal(err)
		}
	}
}

func TestParseStoredAcceptsAFormerVersion(t *testing.T) {
	const text = `apiVersion: muster/v1
cluster: demo
kubernetes: 1.34.9
kubelet: {removedSince: true}
hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}]
`
	if _, err := inventory.Parse(strings.NewReader(text)); err == nil {
		t.Error("Parse accepts it")
	}
	if inv, err := inventory.ParseStored([]byte(text)); err != nil || inv.Kubernetes != "1.34.9" || len(inv.Network.Pods) != 1 || len(inv.Hosts) != 1 {
		t.Errorf("%+v, %v", inv, err)
	}
	if _, err := inventory.ParseStored([]byte(text + "shim: none\n")); err == nil {
		t.Error("other faults are accepted")
	}
}

func TestEtcdQuota(t *testing.T) {
	for text, want := range map[string]int64{"32Mi": 32 << 20, "32Gi": 32 << 30, "31Mi": 0, "33Gi": 0, "8": 0, "8GB": 0, "-8Gi": 0, "1.5Gi": 0} {
		inv, err := inventory.Parse(strings.NewReader("apiVersion: muster/v1\ncluster: demo\nkubernetes: 1.36.3\netcd: {quota: " + text + "}\n" +
			"hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}]\n"))
		if err == nil {
			inv, err = inventory.ParseStored(inventory.Marshal(inv))
		}
		if inv.EtcdQuota != want || (err != nil) != (want == 0) {
			t.Errorf("%s: %d, %v", text, inv.EtcdQuota, err)
		}
	}
}

func TestParseInstalledIgnoresOnlyARetiredVersion(t *testing.T) {
	const rest = "\napiVersion: muster/v1\ncluster: a\nhosts: [{name: a, address: 192.0.2.1, roles: [control-plane, etcd]}]\n"
	for version, valid := range map[string]bool{
		"1.34.9": true, "1.34.9\nkubelet: {maxPods: 9}": true, "1.34.9\nkubelet: {maxPod: 9}": false, "1.34.9\nkubernetes: 1.34.8": false,
		"1.99.0": false, "1.34": false, "v1.34.9": false, "1.34.9-rc.1": false, "": false,
	} {
		if _, _, err := inventory.ParseInstalled(strings.NewReader("kubernetes: "+version+rest), "."); (err == nil) != valid {
			t.Errorf("%q: %v", version, err)
		}
	}
}
