// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/lab"
)

// vip is an address that no machine of a lab has.
const vip = "10.77.0.9"

// TestControlPlanes takes each of three control planes away in every way that a lab
// can, while clients write to the API: on a node through its local address and through
// the Service, and outside of the cluster through the virtual address. Then it takes all three away.
//
//verify:cores 2
func TestControlPlanes(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-planes", Machines: lab.Standard(3, 2, 0, 2048)})
	planes, all := []string{"cp-1", "cp-2", "cp-3"}, []string{"cp-1", "cp-2", "cp-3", "w-1", "w-2"}
	u.edit(t, "\napi:\n", "\napi:\n  vip: "+vip+"\n")
	t.Log(u.muster(t, "init"))
	u.allReady(t, all...)
	writers := u.writers(t, outage.Eager())
	for _, fault := range []struct {
		name          string
		begin, repair func(context.Context, string) error
	}{
		{"its API server is killed", func(ctx context.Context, m string) error {
			_, err := u.lab.Run(ctx, m, "systemctl kill -s KILL kube-apiserver")
			return err
		}, nil},
		{"it reboots", u.lab.Reboot, nil},
		{"it hangs", u.lab.Pause, u.lab.Resume},
		{"its network is cut", u.lab.Cut, u.lab.Mend},
		{"it loses power", u.lab.Kill, u.lab.Start},
	} {
		for _, m := range planes {
			t.Run(m+", "+fault.name, func(t *testing.T) {
				t.Logf("etcd's leader is %s", u.leader(t))
				u.outage(t, writers, func() error { return fault.begin(t.Context(), m) })
				if fault.repair != nil {
					if err := fault.repair(t.Context(), m); err != nil {
						t.Fatal(err)
					}
				}
				u.survives(t)
			})
		}
	}
	u.muster(t, "sample")
	u.allAway(t, planes)
	t.Run("all control planes lose power", func(t *testing.T) { u.powerCut(t, planes) })
	u.confirmed(t, writers)
	t.Run("all lose power", func(t *testing.T) {
		u.powerCut(t, all)
		u.allReady(t, all...)
	})
}

// allAway takes all control planes away at once, which must cost the pods nothing.
func (u *user) allAway(t *testing.T, planes []string) {
	systemctl := func(command string) func(context.Context, string) error {
		return func(ctx context.Context, m string) error {
			_, err := u.lab.Run(ctx, m, "systemctl "+command)
			return err
		}
	}
	for _, fault := range []struct {
		name          string
		length        time.Duration
		begin, repair func(context.Context, string) error
	}{
		{"all members of etcd stall", 25 * time.Second, systemctl("freeze etcd"), systemctl("thaw etcd")},
		{"all control planes are cut off", *outageLength, u.lab.Cut, u.lab.Mend},
	} {
		t.Run(fault.name, func(t *testing.T) {
			u.ridesOut(t, func() {
				onEach(t, planes, fault.begin)
				time.Sleep(fault.length) // the length of the fault
				onEach(t, planes, fault.repair)
			})
			for _, m := range planes {
				u.restartedNothing(t, m)
			}
		})
	}
}

func (u *user) powerCut(t *testing.T, machines []string) {
	onEach(t, machines, u.lab.Kill)
	onEach(t, machines, u.lab.Start)
	u.survives(t)
}

// onEach does something to all machines at the same time.
func onEach(t *testing.T, machines []string, do func(context.Context, string) error) {
	t.Helper()
	var all errgroup.Group
	for _, m := range machines {
		all.Go(func() error { return do(t.Context(), m) })
	}
	must(t, all.Wait())
}

// file returns the inventory.
func (u *user) file(t *testing.T) string {
	t.Helper()
	data, err := os.ReadFile(u.inventory)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// edit replaces a text of the inventory.
func (u *user) edit(t *testing.T, old, text string) {
	t.Helper()
	data := u.file(t)
	if !strings.Contains(data, old) {
		t.Fatalf("no %q in\n%s", old, data)
	}
	if err := os.WriteFile(u.inventory, []byte(strings.Replace(data, old, text, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
}

// writers starts a writer for each way to the API; they end with the test.
func (u *user) writers(t *testing.T, timing outage.Timing) []*outage.Writer {
	t.Helper()
	local, service := u.tunnel(t, "w-1", "127.0.0.1:7443"), u.tunnel(t, "w-1", "10.96.0.1:443")
	outside := func(ctx context.Context) (net.Conn, error) { return u.lab.Dial(ctx, vip+":6443") }
	return []*outage.Writer{
		u.writer(t, "local-address", local, timing), u.writer(t, "service", service, timing), u.writer(t, "virtual-address", outside, timing),
	}
}

func (u *user) write(t *testing.T, name string, dial outage.Dial) *outage.Writer {
	t.Helper()
	return u.writer(t, name, dial, outage.Eager())
}

func (u *user) writer(t *testing.T, name string, dial outage.Dial, timing outage.Timing) *outage.Writer {
	t.Helper()
	w, err := outage.Start(u.config, name, dial, timing)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Stop)
	return w
}

// tunnel leads to an address that a machine can reach.
func (u *user) tunnel(t *testing.T, machine, to string) outage.Dial {
	t.Helper()
	ssh, err := u.lab.SSH(machine)
	if err != nil {
		t.Fatal(err)
	}
	dial, err := outage.Tunnel(t.Context(), ssh, to)
	if err != nil {
		t.Fatal(err)
	}
	return dial
}

// outage logs what an event costs each writer. The computer may be busy, so the outage only has to end.
func (u *user) outage(t *testing.T, writers []*outage.Writer, event func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeoutCause(t.Context(), slowest*time.Minute, errors.New("time is over"))
	defer cancel()
	all, err := outage.During(ctx, writers, event)
	for i, o := range all {
		t.Logf("by %s: %s", writers[i].Name, o)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// confirmed checks that each write that was confirmed is still there.
func (u *user) confirmed(t *testing.T, writers []*outage.Writer) {
	t.Helper()
	for _, w := range writers {
		w.Stop()
		if err := w.Lost(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// survives waits until the cluster would survive the loss of a control plane. It first
// waits for all API servers, which list themselves: `muster status` starts pods, and on a
// busy computer one after the other would keep a machine from its recovery.
func (u *user) survives(t *testing.T) {
	t.Helper()
	planes := len(regexp.MustCompile(`(?m)^ .*control-plane`).FindAllString(u.file(t), -1))
	eventually(t, 3*time.Minute, "all API servers serve", func() error {
		r := u.run(t, "kubectl", "", "get", "endpointslices", "kubernetes", "-o", "jsonpath={.endpoints[*].addresses[0]}")
		if len(strings.Fields(r.stdout)) != planes {
			return fmt.Errorf("%d are expected: %s", planes, r)
		}
		return nil
	})
	eventually(t, 3*time.Minute, "the cluster survives the loss of a control plane", func() error {
		r := u.run(t, "muster", "", "status", "-o", "json")
		var status struct {
			Survival struct {
				Survives bool
				Reason   string
			}
		}
		if err := json.Unmarshal([]byte(r.stdout), &status); err != nil {
			return fmt.Errorf("%w: %s", err, r)
		}
		if !status.Survival.Survives {
			return errors.New(status.Survival.Reason)
		}
		return nil
	})
}

// leader returns the machine of etcd's leader.
func (u *user) leader(t *testing.T) string {
	t.Helper()
	var list struct {
		Members []struct {
			Name   string
			Leader bool
		}
	}
	r := u.muster(t, "etcd", "members", "-o", "json")
	if err := json.Unmarshal([]byte(r.stdout), &list); err != nil {
		t.Fatalf("%v: %s", err, r)
	}
	for _, m := range list.Members {
		if m.Leader {
			return m.Name
		}
	}
	t.Fatalf("no member is the leader: %s", r)
	return ""
}
