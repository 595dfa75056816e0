// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/lab"
)

// TestGrowAndShrink takes a cluster from one control plane to three and back, replaces
// the machine that it began with, and removes a worker, while clients use all of it.
//
//verify:cores 2
func TestGrowAndShrink(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-grow", Machines: []lab.Machine{
		{Name: "cp-1"}, {Name: "cp-2", Spare: true}, {Name: "cp-3", Spare: true}, {Name: "w-1"}, {Name: "w-2", Spare: true},
	}})
	bare := u.states(t, "cp-1", "cp-2", "cp-3", "w-1", "w-2")
	u.list(t, "w-2")
	u.edit(t, "\napi:\n", "\nnetwork: {pods: [10.244.4.0/22]}\napi:\n") // for four hosts
	t.Log(u.muster(t, "init"))
	u.muster(t, "sample")
	writers := []*outage.Writer{u.write(t, "local-address", u.tunnel(t, "w-1", "127.0.0.1:7443"))}
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"two control planes join", func(t *testing.T) {
			u.list(t, "cp-2", "cp-3")
			u.edit(t, "10.244.4.0/22", "10.244.0.0/21")
			u.outage(t, writers, func() error { t.Log(u.muster(t, "join", "cp-2", "cp-3")); return nil })
			u.survives(t)
			u.muster(t, "apply") // the workers' balancers know the new servers by the API only
			u.applyNothing(t, "cp-1", "cp-2", "cp-3", "w-1", "w-2")
		}},
		{"the first control plane gets a new disk", func(t *testing.T) {
			u.outage(t, writers, func() error { return u.lab.Erase(t.Context(), "cp-1") })
			if err := u.lab.Start(t.Context(), "cp-1"); err != nil {
				t.Fatal(err)
			}
			if r := u.muster(t, "replace", "cp-1", "--dry-run"); !strings.Contains(r.stdout, "Node objects of cp-1") || u.on(t, "cp-1", "ls /etc/muster/cluster 2>/dev/null; true") != "" {
				t.Errorf("the dry run: %s", r)
			}
			u.outage(t, writers, func() error { t.Log(u.muster(t, "replace", "cp-1")); return nil })
			u.survives(t)
		}},
		{"a worker leaves", func(t *testing.T) {
			u.removeUnderLoad(t, "w-2", bare["w-2"])
			u.unlist(t, "w-2")
		}},
		{"a control plane leaves, and another becomes a worker", func(t *testing.T) {
			leave := func(m string) {
				u.outage(t, writers, func() error { t.Log(u.muster(t, "remove", m, "--yes")); return nil })
				if diff := difference(bare[m], u.on(t, m, state)); diff != "" {
					t.Errorf("%s is not as it was:\n%s", m, diff)
				}
				u.unlist(t, m)
			}
			leave("cp-3")
			u.edit(t, "10.77.0.12, roles: [control-plane, etcd]", "10.77.0.12, roles: [worker]")
			u.outage(t, writers, func() error { t.Log(u.muster(t, "apply", "--yes")); return nil })
			u.applyNothing(t, "cp-1", "cp-2", "w-1")
			if left := u.on(t, "cp-2", "ls /etc/kubernetes/pki/ca.key /var/lib/etcd 2>/dev/null; true"); left != "" {
				t.Errorf("cp-2 is a worker and has %s", left)
			}
			leave("cp-2")
		}},
		{"no write is lost", func(t *testing.T) { u.confirmed(t, writers) }},
	} {
		if !t.Run(part.name, part.run) {
			t.FailNow()
		}
	}
}

// list adds spare machines to the inventory, where the lab has them as comments.
func (u *user) list(t *testing.T, machines ...string) {
	t.Helper()
	for _, m := range machines {
		u.edit(t, "#  - {name: "+m, "  - {name: "+m)
	}
}

func (u *user) unlist(t *testing.T, machines ...string) {
	t.Helper()
	for _, m := range machines {
		u.edit(t, "  - {name: "+m, "#  - {name: "+m)
	}
}

// removeUnderLoad removes a worker while its pods are asked, of which one has to run at
// any time.
func (u *user) removeUnderLoad(t *testing.T, machine, bare string) {
	u.hello(t)
	u.kubectl(t, "create", "pdb", "hello", "--selector=app=hello", "--min-available=1")
	failed := u.whileVisited(t, func() {
		time.Sleep(5 * time.Second) // it counts before, during and after
		t.Log(u.muster(t, "remove", machine, "--yes"))
		time.Sleep(5 * time.Second)
	})
	if failed != "" {
		t.Errorf("while %s was removed: %s", machine, failed)
	}
	if diff := difference(bare, u.on(t, machine, state)); diff != "" {
		t.Errorf("%s is not as it was:\n%s", machine, diff)
	}
}

// whileVisited runs f between requests to the sample by w-1, and returns the failures, with
// what may explain them.
func (u *user) whileVisited(t *testing.T, f func()) string {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	visited := make(chan string, 1)
	go func() { visited <- u.visit(ctx, "10.77.0.21:30080") }()
	f()
	stop()
	failed := <-visited
	if failed == "" {
		return ""
	}
	return failed + "\n" + u.kubectl(t, "get", "pods", "-l", "app=hello", "-o", `jsonpath={range .items[*]}{.metadata.name} on {.spec.nodeName}: `+
		`{range .status.conditions[*]}{.type}={.status} since {.lastTransitionTime} {end}{"\n"}{end}`) + "\n" +
		u.on(t, "w-1", "journalctl -q -o short-precise --since -5min -u muster-proxier -u muster-reconciler -u muster-balancer | tail -60")
}

// visit requests a page over and over from outside of the cluster, and returns the failures.
func (u *user) visit(ctx context.Context, address string) string {
	if o := u.load(ctx, address, 20); len(o.Failed) > 0 {
		return o.String()
	}
	return ""
}

// load requests a page perSecond times a second until ctx ends, each time by a new connection.
func (u *user) load(ctx context.Context, address string, perSecond int) outage.Outage {
	client := &http.Client{Timeout: slowest * 5 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return u.lab.Dial(ctx, address) },
	}}
	return outage.Load(ctx, client, "http://"+address+"/hostname", perSecond)
}
