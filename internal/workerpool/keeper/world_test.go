// SPDX-License-Identifier: Apache-2.0

package keeper_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/driver"
	"github.com/muster-project/muster/internal/workerpool/installer"
	"github.com/muster-project/muster/internal/workerpool/keeper"
	"github.com/muster-project/muster/internal/workerpool/store"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/templates"
)

// world is a fake fleet with the pool "batch", and the cloud of its machines.
type world struct {
	*fakefleet.Fleet
	t     testing.TB
	shape fakefleet.Shape
	store store.Store
	ahead time.Duration // of the keepers' clock
	// event is called before and after each change that a keeper causes. It may be nil.
	event atomic.Pointer[func()]

	mu      sync.Mutex
	unused  []*fakefleet.Machine
	running map[string]*fakefleet.Machine // by name
	dead    map[string]bool
	// hidden are the machines that exist, and that the driver does not list.
	hidden  map[string]bool
	created map[string]int
	// list replaces the driver's answer, unless it is nil.
	list func() (driver.List, error)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

const withDriver = "max: 3, driver: driver"

// newWorld installs control planes and one worker. keys are those of the pool.
func newWorld(t testing.TB, controlPlanes, machines int, keys string) *world {
	dir := fakefleet.TempDir(t)
	f, err := fakefleet.Start(fakefleet.Options{Dir: dir, ControlPlanes: controlPlanes, Workers: 1 + machines, InMemory: true})
	must(t, err)
	t.Cleanup(func() { must(t, f.Close()) })
	w := &world{
		Fleet: f, t: t, store: store.Store{API: f.Machines[0].API()}, unused: f.Machines[controlPlanes+1:],
		running: map[string]*fakefleet.Machine{}, dead: map[string]bool{}, hidden: map[string]bool{}, created: map[string]int{},
	}
	f.At = func(context.Context, fakefleet.Point) { w.happen() }
	must(t, os.Link(f.KeyPath(), dir+"/pool-key"))
	must(t, os.WriteFile(dir+"/driver", []byte("#!/bin/false\n"), 0o600))
	must(t, os.WriteFile(dir+"/motd", []byte("a member\n"), 0o600))
	w.shape = fakefleet.Shape{ControlPlanes: controlPlanes, Workers: 1, More: "pools: [{name: batch, subnet: 198.18.0.0/16, ssh: {key: pool-key, firstContact: accept-new}, " +
		"labels: {tier: batch}, kubelet: {maxOpenFiles: 2000000}, files: [{path: /etc/motd, from: motd}], " + keys + "}]"}
	w.apply()
	return w
}

func (w *world) happen() {
	if event := w.event.Load(); event != nil {
		(*event)()
	}
}

// operate calls do with the cluster as an operator has it.
func (w *world) operate(do func(*cluster.Cluster)) {
	must(w.t, w.Describe(w.shape))
	c, err := w.Cluster(true)
	must(w.t, err)
	defer c.Close()
	c.Options = cluster.Options{Confirm: cluster.Yes, Events: func(cluster.Event) {}}
	do(c)
}

func (w *world) tryApply() (r cluster.Result, err error) {
	w.operate(func(c *cluster.Cluster) {
		r, err = c.Apply(w.t.Context(), cluster.ApplyOptions{Converge: cluster.Converge{Drain: leave.Drain{Timeout: time.Minute}}})
	})
	return r, err
}

func (w *world) apply() {
	w.t.Helper()
	_, err := w.tryApply()
	must(w.t, err)
}

// keeper returns a new process of a control plane.
func (w *world) keeper(on int) *keeper.Keeper {
	m := w.Machines[on]
	in, err := installer.Load(m.Root)
	must(w.t, err)
	in.Dial, in.DrainTimeout, in.ProbeTimeout = w.Dial, time.Second/2, 0
	in.Inventory.Hosts[on].SSH = inventory.SSH{Keys: []string{w.KeyPath()}, HostKey: m.HostKey()}
	k := &keeper.Keeper{
		Pool: in.Inventory.Pools[0], Store: store.Store{API: m.API()}, Driver: in.Drivers["batch"], Installer: in,
		Now: func() time.Time { return time.Now().Add(w.ahead) }, Log: slog.New(slog.NewTextHandler(w.t.Output(), nil)),
	}
	if k.Pool.Driver.Path != "" {
		k.Driver = w
	}
	return k
}

// run has a keeper work until it would wait, and again after each of some steps of the clock.
func (w *world) run(ctx context.Context, k *keeper.Keeper, steps ...time.Duration) {
	for _, step := range append([]time.Duration{0, 0}, steps...) {
		w.ahead += step
		for ctx.Err() == nil {
			pause, err := k.Pass(ctx)
			if err != nil {
				w.t.Log(err)
			}
			if pause > 0 {
				break
			}
		}
	}
}

func (w *world) setSize(size int) {
	_, err := w.store.Update(w.t.Context(), "batch", func(r *workerpool.Record) error {
		r.Size = size
		return nil
	})
	must(w.t, err)
}

// scale has the first control plane work toward a size, and returns the members.
func (w *world) scale(size int, steps ...time.Duration) []workerpool.Member {
	w.setSize(size)
	w.run(w.t.Context(), w.keeper(0), steps...)
	return w.record().Members
}

func (w *world) records() workerpool.Records {
	all, err := w.store.Read(w.t.Context())
	must(w.t, err)
	return all
}

func (w *world) record() workerpool.Record { return w.records().Pools["batch"] }

func (w *world) patch(path, patch string) {
	call := kube.Call{Method: http.MethodPatch, Path: path, ContentType: "application/merge-patch+json", Body: []byte(patch)}
	_, err := w.store.API.Call(w.t.Context(), phases.Cluster{}.AsAdmin(), call)
	must(w.t, err)
}

func (w *world) delete(path string) {
	_, err := w.store.API.Call(w.t.Context(), phases.Cluster{}.AsAdmin(), kube.Call{Method: http.MethodDelete, Path: path})
	must(w.t, err)
}

func (w *world) kill(member string) {
	w.dead[member] = true
	w.running[member].PowerOff()
}

func (w *world) List(context.Context) (list driver.List, _ error) {
	if w.list != nil {
		return w.list()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, m := range w.running {
		if !w.hidden[name] {
			list.Machines = append(list.Machines, workerpool.Machine{Name: name, Addresses: []netip.Addr{m.Address}, HostKey: m.HostKey()})
		}
	}
	return list, nil
}

func (w *world) Create(ctx context.Context, name string) error {
	w.happen()
	defer w.happen()
	w.mu.Lock()
	defer w.mu.Unlock()
	if ctx.Err() != nil || w.running[name] != nil {
		return ctx.Err()
	}
	if len(w.unused) == 0 {
		return errors.New("quota exceeded")
	}
	w.running[name], w.unused = w.unused[0], w.unused[1:]
	w.created[name]++
	return nil
}

// Delete fails the test for a machine that works.
func (w *world) Delete(ctx context.Context, name string) error {
	w.happen()
	defer w.happen()
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.running[name]
	if ctx.Err() != nil || m == nil {
		return ctx.Err()
	}
	if _, err := os.Stat(m.Root + facts.ClusterFile); err == nil && !w.dead[name] {
		w.t.Errorf("%s is deleted, although it is neither dead nor reset", name)
	}
	m.PowerOff()
	delete(w.running, name)
	return nil
}

// wantSettled checks that records, machines, nodes and all control planes agree on a number of members.
func (w *world) wantSettled(size int) {
	t := w.t
	t.Helper()
	r := w.record()
	nodes, err := w.store.Nodes(t.Context())
	must(t, err)
	if len(r.In(workerpool.Ready)) != size || len(r.Members) != size || len(w.running) != size || len(nodes) != w.shape.ControlPlanes+1+size {
		t.Fatalf("want %d members: %+v\nmachines: %v\nnodes: %v", size, r, slices.Sorted(maps.Keys(w.running)), slices.Sorted(maps.Keys(nodes)))
	}
	for _, m := range r.Members {
		if n := nodes[m.Name]; !n.Ready() || len(n.Spec.Taints) > 0 || n.Spec.Unschedulable || w.running[m.Name] == nil {
			t.Errorf("%s takes no pods: %+v", m.Name, n)
		}
	}
	for i, server := range w.Machines[:w.shape.ControlPlanes] {
		must(t, w.keeper(i).Installer.Sync(t.Context(), w.records()))
		refused, err := os.ReadFile(server.Root + templates.AuthorizationPath)
		must(t, err)
		for name, times := range w.created {
			_, unsigned := os.Stat(server.Root + templates.SignerHostPath(name))
			if left := w.running[name] == nil; strings.Contains(string(refused), name) != left || (unsigned != nil) != left || times != 1 {
				t.Errorf("%s was created %d times, and has left: %t. The signer of %s: %v. It refuses:\n%s", name, times, left, server.Name, unsigned, refused)
			}
		}
	}
	if violations := w.Violations(); len(violations) > 0 {
		t.Error(violations)
	}
}

// wantFinding checks that `muster status` reports a text.
func (w *world) wantFinding(text string) {
	w.t.Helper()
	w.operate(func(c *cluster.Cluster) {
		s, err := c.Status(w.t.Context())
		must(w.t, err)
		if issues := fmt.Sprint(s.Issues()); !strings.Contains(issues, text) {
			w.t.Errorf("the status lacks %q: %s", text, issues)
		}
	})
}
