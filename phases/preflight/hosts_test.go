// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

func TestTwins(t *testing.T) {
	hosts := []inventory.Host{host("a", worker), host("b", worker), host("c", worker), host("d", worker)}
	all := map[string]facts.Facts{}
	for i, ids := range [][2]string{{"m1", "k1"}, {"m1", "k2"}, {"m1", "k1"}, {"", "k4"}} {
		f := fit()
		f.Machine, f.Boot, f.Hostname = ids[0], ids[1], "host-"+ids[0]
		all[hosts[i].Name] = f
	}
	var found []string
	for _, f := range Check(cluster(hosts...), all, nil) {
		found = append(found, f.Host+" "+f.Check+": "+f.Measured)
	}
	want := []string{
		"a same-name: host-m1 is also the name of b, c",
		"a same-machine: the same machine-id as b; it is the same machine as c",
		"b same-name: host-m1 is also the name of a, c",
		"b same-machine: the same machine-id as a; the same machine-id as c",
		"c same-name: host-m1 is also the name of a, b",
		"c same-machine: it is the same machine as a; the same machine-id as b",
	}
	if !slices.Equal(found, want) {
		t.Errorf("found\n%s", strings.Join(found, "\n"))
	}
}

func TestFixes(t *testing.T) {
	f := fit()
	f.Devices = []string{"cni0", "eth0"}
	f.Left = []facts.Data{{Path: "/var/lib/kubelet"}, {Path: "/var/lib/etcd"}, {Path: "/var/lib/containerd", Mount: true}, {Path: "/var/lib/k0s"}}
	f.CustomCNI = []string{"/etc/cni/net.d/10-flannel.conflist"}
	f.DropIns = []facts.DropIn{{Path: "/a.conf", Keys: []string{"ExecStart"}}, {Path: "/b.conf"}}
	ours := f
	ours.Cluster = "demo"
	inv := cluster(host("a", worker), host("b", worker), host("c", worker), host("d", worker))
	got, busy := Fixes(inv, map[string]facts.Facts{"a": f, "b": ours, "c": fit()})
	want := map[string]step.List{"a": {
		hoststep.NoDevice{Name: "cni0"}, hoststep.Aside{Path: "/var/lib/kubelet"},
		step.Absent{Path: "/etc/cni/net.d/10-flannel.conflist"}, step.Absent{Path: "/a.conf"},
	}}
	if !reflect.DeepEqual(got, want) || len(busy) > 0 {
		t.Errorf("got %v, busy %v", got, busy)
	}
}

// A remedy names `muster check --fix` only if that command changes the host.
func TestAdviceToFix(t *testing.T) {
	for _, mark := range []string{"", "demo"} {
		f := fit()
		f.Cluster, f.Devices, f.CustomCNI = mark, []string{"cni0"}, []string{"/etc/cni/net.d/00-other.conf"}
		f.DropIns = []facts.DropIn{{Path: "/etc/systemd/system/containerd.service.d/proxy.conf", Keys: []string{"EnvironmentFile"}}}
		inv, all := cluster(host("h", worker)), map[string]facts.Facts{"h": f}
		fixes, _ := Fixes(inv, all)
		advised := slices.ContainsFunc(Check(inv, all, nil), func(f Finding) bool { return strings.Contains(f.Remedy, "--fix") })
		if advised != (len(fixes) > 0) {
			t.Errorf("mark %q: --fix is advised: %t, and its steps are %v", mark, advised, fixes)
		}
	}
}

// What another cluster works with is not taken away from under it.
func TestFixesNothingInUse(t *testing.T) {
	f := fit()
	f.Left = []facts.Data{{Path: "/var/lib/etcd"}, {Path: "/etc/kubernetes"}}
	runs, listens := f, f
	runs.Foreign = []string{"kubelet.service", "containerd.service"}
	listens.Listening = []int{22, 2379} // by an etcd whose kubelet was stopped
	got, busy := Fixes(cluster(host("a", etcd), host("b", etcd)), map[string]facts.Facts{"a": runs, "b": listens})
	want := map[string]string{"a": "kubelet.service, containerd.service", "b": "ports in use: 2379"}
	if len(got) > 0 || !reflect.DeepEqual(busy, want) {
		t.Errorf("got %v, busy %v", got, busy)
	}
}

func TestWays(t *testing.T) {
	text := func(names ...string) []string {
		var all []string
		for _, w := range Ways(cluster(host("c", cp, etcd), host("d", etcd), host("w", worker)), names) {
			all = append(all, fmt.Sprintf("%s>%s %d/%s", w.From, w.To, w.Port, w.Network))
		}
		return all
	}
	if got := text("c", "w"); !slices.Equal(got, []string{"c>w 10250/tcp", "c>w 8472/udp", "w>c 6443/tcp", "w>c 8472/udp", "w>c 7445/tcp"}) {
		t.Errorf("of one worker: %q", got)
	}
	if got := text("w"); got != nil {
		t.Errorf("of a worker alone: %q", got)
	}
	if got := text("c", "d"); !slices.Equal(got, []string{"c>d 2380/tcp", "d>c 2380/tcp", "d>c 7445/tcp"}) {
		t.Errorf("of a member of etcd: %q", got)
	}
}

// An API server without a member of its own asks all, and every node asks every control
// plane.
func TestWaysToAllControlPlanes(t *testing.T) {
	var got []string
	inv := cluster(host("a", cp), host("b", cp), host("d", etcd), host("w", worker))
	inv.API.VIP = []netip.Addr{netip.MustParseAddr("192.0.2.10")}
	for _, w := range Ways(inv, []string{"a", "b", "d", "w"}) {
		if w.Network == "tcp" && (w.From == "w" || w.To == "d") || w.Port == templates.VIPPort {
			got = append(got, fmt.Sprintf("%s>%s %d", w.From, w.To, w.Port))
		}
	}
	if want := []string{"a>b 7444", "a>d 2379", "b>a 7444", "b>d 2379", "w>a 6443", "w>a 7445", "w>b 6443", "w>b 7445"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Each pair of a small cluster is tried in both directions, and a large one
// does not try all pairs.
func TestWaysGrowWithHosts(t *testing.T) {
	for _, n := range []int{2, 9, 12, 500} {
		hosts := []inventory.Host{host("c", cp, etcd)}
		var names []string
		for i := 1; i < n; i++ {
			hosts = append(hosts, host(fmt.Sprint("w", i), worker))
		}
		for _, h := range hosts {
			names = append(names, h.Name)
		}
		tried := map[[2]string]bool{}
		for _, w := range Ways(cluster(hosts...), names) {
			if w.Network == "udp" {
				tried[[2]string{w.From, w.To}] = true
			}
		}
		want := min(n*(n-1), 2*neighbours*n)
		if len(tried) != want {
			t.Errorf("%d hosts: %d ways, want %d", n, len(tried), want)
		}
	}
}

// The document is made from the table: -update writes it.
func TestDocument(t *testing.T) {
	var doc strings.Builder
	doc.WriteString(`# The checks of muster check

` + "`muster check`" + ` runs these checks on all hosts, and ` + "`muster check w-1`" + ` only on the hosts that you name. ` + "`muster check --list`" + ` prints this list.

A failed check with the severity *error* stops ` + "`init`" + `, ` + "`join`" + ` and ` + "`apply`" + ` before they change anything. ` + "`--ignore CHECK`" + ` turns that error into a warning.
On a host that is already installed, ` + "`foreign-kubernetes`" + ` and ` + "`unit-overrides`" + ` are only warnings, so that they cannot block a repair.

` + "`muster check --fix`" + ` moves aside the files that other clusters have left on the hosts, and ` + "`muster reset`" + ` moves them back.

| check | severity | requirement | remedy |
|---|---|---|---|
`)
	for _, e := range Explain() {
		fmt.Fprintf(&doc, "| `%s` | %s | %s | %s |\n", e.Name, e.Severity, e.Wanted, e.Remedy)
	}
	golden.Equal(t, "../../../docs/checks.md", []byte(doc.String()))
}
