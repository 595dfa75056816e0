// SPDX-License-Identifier: Apache-2.0

package reconciler_test

import (
	"encoding/json"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/daemon/reconciler"
	"github.com/muster-project/muster/internal/testutil/notifytest"
	"github.com/muster-project/muster/templates"
)

// running starts the reconciler in a world where waiting takes no time.
func running(t *testing.T, f func(*testNode)) {
	t.Helper()
	prepared(t, func(*testNode) {}, f)
}

// prepared is running with a host that is prepared first.
func prepared(t *testing.T, prepare, f func(*testNode)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := newTestNode(t)
		prepare(h)
		ended := make(chan error, 1)
		ctx := t.Context()
		go func() { ended <- h.Reconciler.Run(ctx) }()
		h.settle()
		f(h)
		t.Cleanup(func() {
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
	})
}

// settle gives the reconciler time for two comparisons.
func (h *testNode) settle() {
	time.Sleep(2*reconciler.Every + time.Second)
	synctest.Wait()
}

func (h *testNode) report() (r reconciler.Report) {
	h.Helper()
	if err := json.Unmarshal([]byte(h.read(reconciler.ReportPath)), &r); err != nil {
		h.Fatal(err)
	}
	return r
}

func TestMakesWhatANodeNeeds(t *testing.T) {
	running(t, func(h *testNode) {
		state := h.kernel.state()
		for _, want := range []string{
			"link cni0 {Kind:bridge Up:true Master: Addresses:[10.244.1.1/24]} da:00:00:00:00:01",
			"link veth1 {Kind:veth Up:true Master:cni0 Addresses:[]}",
			"route {To:10.244.0.0/24 Via:10.0.0.11 Link:eth0}",
			"route {To:10.244.1.0/24 Via:invalid IP Link:cni0}",
			"route {To:10.244.2.0/24 Via:10.244.2.0 Link:flannel.1}",
			"neighbour {Link:flannel.1 Addr:10.244.2.0 MAC:0a:00:00:00:00:03 Tunnel:false}",
			"neighbour {Link:flannel.1 Addr:10.9.0.1 MAC:0a:00:00:00:00:03 Tunnel:true}",
			"masquerade {Pods:[10.244.0.0/16] ",
		} {
			if !strings.Contains(state, want) {
				t.Errorf("no %q in\n%s", want, state)
			}
		}
		if conf := h.read("/etc/cni/net.d/10-muster.conflist"); !strings.Contains(conf, `"subnet": "10.244.1.0/24"`) {
			t.Errorf("CNI configuration: %s", conf)
		}
		if r := h.report(); len(r.Errors) != 0 || time.Since(r.Checked) > time.Minute || r.Last == nil {
			t.Errorf("report: %+v", r)
		}
	})
}

func TestCountsPodsOfAFormerSubnet(t *testing.T) {
	running(t, func(h *testNode) {
		before := h.report().StrayPods
		h.write(templates.FlannelSubnetEnv, strings.ReplaceAll(h.read(templates.FlannelSubnetEnv), "10.244.1.", "10.244.7."))
		h.settle()
		if after := h.report().StrayPods; before != 0 || after == 0 {
			t.Errorf("%d stray pods, and %d with another subnet", before, after)
		}
	})
}

// Without these messages systemd would end a healthy reconciler, or leave one
// that hangs.
func TestReportsToSystemd(t *testing.T) {
	conn := notifytest.Listen(t)
	running(t, func(*testNode) {})
	var got []string
	for buf := make([]byte, 64); len(got) < 3; {
		if err := conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
			t.Fatal(err)
		}
		n, err := conn.Read(buf)
		if err != nil {
			t.Fatalf("after %q: %v", got, err)
		}
		got = append(got, string(buf[:n]))
	}
	if want := []string{"WATCHDOG=1", "READY=1", "WATCHDOG=1"}; !slices.Equal(got, want) {
		t.Errorf("systemd received %q, want %q", got, want)
	}
}

// Whatever somebody else does to a node is undone, and then it is left alone.
func TestRepairs(t *testing.T) {
	prefix := netip.MustParsePrefix
	deleteRoute := func(to string) func(*testNode) {
		return func(h *testNode) {
			h.kernel.routes = slices.DeleteFunc(h.kernel.routes, func(r reconciler.Route) bool { return r.To == prefix(to) })
		}
	}
	editLink := func(name string, f func(*reconciler.Link)) func(*testNode) {
		return func(h *testNode) {
			link := h.kernel.links[name]
			f(&link)
			h.kernel.links[name] = link
		}
	}
	for name, damage := range map[string]func(*testNode){
		"a direct route is deleted":                  deleteRoute("10.244.0.0/24"),
		"a route into the tunnel is deleted":         deleteRoute("10.244.2.0/24"),
		"the route to the host's pods is deleted":    deleteRoute("10.244.1.0/24"),
		"all routes are flushed":                     func(h *testNode) { h.kernel.routes = nil },
		"the network service forgets the neighbours": func(h *testNode) { h.kernel.neighbours = nil },
		"a route leads elsewhere": func(h *testNode) {
			deleteRoute("10.244.0.0/24")(h)
			h.kernel.routes = append(h.kernel.routes, reconciler.Route{To: prefix("10.244.0.0/24"), Via: netip.MustParseAddr("10.0.0.99"), Link: "eth0"})
		},
		"the ruleset is flushed": func(h *testNode) { h.kernel.masquerade, h.kernel.hostPorts = reconciler.Masquerade{}, nil },
		"one rule of a host port is deleted": func(h *testNode) {
			i := slices.Index(h.kernel.hostPorts, reconciler.HostPortRule{Chain: "hostports", Container: "c0ffee"})
			h.kernel.hostPorts = slices.Delete(h.kernel.hostPorts, i, i+1)
		},
		"the rule that leads to host ports is deleted": func(h *testNode) {
			h.kernel.hostPorts = slices.DeleteFunc(h.kernel.hostPorts, func(r reconciler.HostPortRule) bool { return r.Chain == "output" })
		},
		"the bridge is deleted":     func(h *testNode) { h.kernel.delete("cni0") },
		"the bridge is down":        editLink("cni0", func(l *reconciler.Link) { l.Up = false }),
		"the bridge has no address": editLink("cni0", func(l *reconciler.Link) { l.Addresses = nil }),
		"the bridge has a second address": editLink("cni0", func(l *reconciler.Link) {
			l.Addresses = []netip.Prefix{prefix("10.244.77.1/24"), prefix("10.244.1.1/24")}
		}),
		"a pod's link leaves the bridge": editLink("veth1", func(l *reconciler.Link) { l.Master = "" }),
		"the tunnel is down":             editLink("flannel.1", func(l *reconciler.Link) { l.Up = false }),
		"the tunnel has no address":      editLink("flannel.1", func(l *reconciler.Link) { l.Addresses = nil }),
		"the tunnel is deleted":          func(h *testNode) { h.kernel.delete("flannel.1") },
		"forwarding is off":              func(h *testNode) { h.write("/proc/sys/net/ipv4/ip_forward", "0\n") },
		"the CNI configuration is gone":  func(h *testNode) { _ = os.Remove(filepath.Join(h.root, "/etc/cni/net.d/10-muster.conflist")) },
		"the CNI configuration is another": func(h *testNode) {
			h.write("/etc/cni/net.d/10-muster.conflist", "{}")
		},
	} {
		t.Run(name, func(t *testing.T) {
			running(t, func(h *testNode) {
				files := func() string {
					return h.read("/proc/sys/net/ipv4/ip_forward") + h.read("/etc/cni/net.d/10-muster.conflist")
				}
				before := h.kernel.state() + files()
				repairs := total(h.report())
				h.kernel.change(func() { damage(h) })
				for range 6 { // flannel is given time to make its device
					h.settle()
				}
				if after := h.kernel.state() + files(); after != before {
					t.Errorf("before:\n%s\nafter:\n%s", before, after)
				}
				if r := h.report(); total(r) <= repairs || len(r.Errors) != 0 {
					t.Errorf("report: %+v", r)
				}
				changes := h.kernel.changes
				h.settle()
				if h.kernel.changes != changes {
					t.Error("it goes on repairing")
				}
			})
		})
	}
}

func total(r reconciler.Report) (n int) {
	for _, count := range r.Repairs {
		n += count
	}
	return n
}

// An earlier cluster's bridge has its address; a stranger's link may have the name.
func TestTakesLeftoversAway(t *testing.T) {
	for _, left := range []reconciler.Link{
		{Kind: "bridge", Up: true, Addresses: []netip.Prefix{netip.MustParsePrefix("10.244.77.1/24")}},
		{Kind: "dummy"},
	} {
		running(t, func(h *testNode) {
			want := h.kernel.state()
			h.kernel.change(func() {
				h.kernel.delete("cni0")
				h.kernel.links["cni0"] = left
			})
			h.settle()
			if got := h.kernel.state(); got != want {
				t.Errorf("with %+v: got\n%s\nwant\n%s", left, got, want)
			}
		})
	}
}

// A node that joins gets its route, and one that leaves loses it, even if the
// route was repaired just before the API said so.
func TestFollowsNodes(t *testing.T) {
	running(t, func(h *testNode) {
		event := func(kind string, n map[string]any) {
			text, err := json.Marshal(map[string]any{"type": kind, "object": n})
			if err != nil {
				t.Fatal(err)
			}
			h.cluster.events <- string(text)
			h.settle()
		}
		before := h.kernel.state()
		joined := node("w-3", "10.0.0.23", "10.244.3.0/24", "0a:00:00:00:00:04")
		event("ADDED", joined)
		if !strings.Contains(h.kernel.state(), "route {To:10.244.3.0/24 Via:10.0.0.23 Link:eth0}") {
			t.Errorf("after it joined:\n%s", h.kernel.state())
		}
		event("DELETED", joined)
		if after := h.kernel.state(); after != before {
			t.Errorf("after it left: got\n%s\nwant\n%s", after, before)
		}
	})
}

// Rules of pods that ended unseen would send a port to the next owner of the
// address. Those of a pod that is just being made have no file yet.
func TestRemovesHostPortsOfNobody(t *testing.T) {
	running(t, func(h *testNode) {
		before := h.kernel.state()
		h.kernel.change(func() {
			h.kernel.hostPorts = append(h.kernel.hostPorts, reconciler.HostPortRule{Chain: "hostports", Container: "gone"})
		})
		h.settle()
		if h.kernel.state() == before {
			t.Error("the rule was deleted at once")
		}
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if after := h.kernel.state(); after != before {
			t.Errorf("got\n%s\nwant\n%s", after, before)
		}
	})
}

func TestFindsPodsOfMultus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestNode(t)
		moved := strings.Replace(pod, "/results/", "/multus/results/", 1)
		h.write(moved, "")
		if err := os.Rename(h.root+pod, h.root+moved); err != nil {
			t.Fatal(err)
		}
		h.Once(t.Context())
		if len(h.kernel.hostPorts) == 0 {
			t.Errorf("got\n%s", h.kernel.state())
		}
	})
}

// Files of pods of the time before a reboot are no reason for host ports.
func TestIgnoresPodsOfTheLastBoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestNode(t)
		if err := os.Remove(filepath.Join(h.root, "/run/netns/cni-1")); err != nil {
			t.Fatal(err)
		}
		h.Once(t.Context())
		if len(h.kernel.hostPorts) != 0 || h.kernel.links["cni0"].Kind != "" {
			t.Errorf("got\n%s", h.kernel.state())
		}
	})
}

// Values that an administrator raised are right.
func TestLeavesGreaterSettings(t *testing.T) {
	running(t, func(h *testNode) {
		h.write("/proc/sys/fs/inotify/max_user_watches", "9999999")
		h.write("/proc/sys/fs/inotify/max_user_instances", "128")
		h.settle()
		if more, less := h.read("/proc/sys/fs/inotify/max_user_watches"), h.read("/proc/sys/fs/inotify/max_user_instances"); more != "9999999" || less != "8192" {
			t.Errorf("got %s and %s", more, less)
		}
	})
}

// Some clouds drop packets with the addresses of pods, so `encapsulation: always`
// applies to hosts of the same network too.
func TestAlwaysEncapsulates(t *testing.T) {
	prepared(t, func(h *testNode) { h.Config.AlwaysEncapsulate = true }, func(h *testNode) {
		if state, want := h.kernel.state(), "route {To:10.244.0.0/24 Via:10.244.0.0 Link:flannel.1}"; !strings.Contains(state, want) {
			t.Errorf("no %q in\n%s", want, state)
		}
	})
}

// Another pod network has routes, a bridge and rules of its own.
func TestLeavesOtherNetworksAlone(t *testing.T) {
	prepared(t, func(h *testNode) { h.Config.OnlySettings = true }, func(h *testNode) {
		h.write("/proc/sys/net/ipv4/ip_forward", "0\n")
		h.settle()
		if h.kernel.changes != 0 || h.read("/proc/sys/net/ipv4/ip_forward") != "1" {
			t.Errorf("%d changes of the network; forwarding %s", h.kernel.changes, h.read("/proc/sys/net/ipv4/ip_forward"))
		}
	})
}
