// SPDX-License-Identifier: Apache-2.0

package keeper_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/credentials/sshkey"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/driver"
)

func TestMembersAreOrdinaryWorkers(t *testing.T) {
	w := newWorld(t, 3, 3, withDriver)
	wantNoDrift := func(members int) {
		t.Helper()
		w.wantSettled(members)
		w.operate(func(c *cluster.Cluster) {
			if d, err := c.Drift(t.Context(), cluster.Converge{}); err != nil || d.Err() != nil || d.Hosts != 4+members {
				t.Errorf("drift of %d hosts: %v, %v, %v", d.Hosts, d.Drifted, d.Unknown, err)
			}
		})
	}
	members := w.scale(2)
	wantNoDrift(2)

	w.shape.Kubernetes = kubernetes.Releases()[0].Version
	w.apply()
	w.scale(3)
	wantNoDrift(3)

	w.operate(func(c *cluster.Cluster) {
		_, err := c.Remove(t.Context(), cluster.Remove{Hosts: []string{members[0].Name}})
		must(t, err)
	})
	w.scale(2)
	wantNoDrift(2)

	saveCopy := func() {
		text, err := w.records().Encode()
		must(t, errors.Join(err, os.WriteFile(w.Machines[0].Root+workerpool.CopyPath, text, 0o600)))
	}
	saveCopy()
	w.shape.More = ""
	if _, err := w.tryApply(); err == nil || !strings.Contains(err.Error(), "pool batch still has nodes") {
		t.Errorf("apply without the pool: %v", err)
	}
	w.scale(0)
	w.wantSettled(0)
	saveCopy()
	w.apply()
	if _, err := os.Stat(w.Machines[2].Root + workerpool.ConfigDir); err == nil {
		t.Error("a cluster without pools keeps their key")
	}
}

var seeds = flag.Int("seeds", 2, "how many lives TestLeaderIsKilled runs")

// Each leader ends after a random number of changes while a member is in a given phase, and another control plane continues.
func TestLeaderIsKilled(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, 3, 4, withDriver)
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			killIn := func(phase workerpool.Phase, within int, steps ...time.Duration) {
				t.Helper()
				ctx, kill := context.WithCancel(t.Context())
				defer kill()
				var left atomic.Int32
				left.Store(int32(random.IntN(within)))
				w.event.Store(new(func() {
					if len(w.record().In(phase)) > 0 && left.Add(-1) < 0 {
						kill()
					}
				}))
				w.run(ctx, w.keeper(random.IntN(3)), steps...)
				w.event.Store(nil)
				if ctx.Err() == nil {
					t.Fatalf("no leader was killed in the phase %s: %+v", phase, w.record())
				}
			}
			finish := func(size int) {
				t.Helper()
				w.run(t.Context(), w.keeper(random.IntN(3)))
				w.wantSettled(size)
			}
			w.setSize(2)
			killIn(workerpool.Creating, 7)
			killIn(workerpool.Joining, 300)
			killIn(workerpool.Ready, 3)
			finish(2)

			w.kill(w.record().Members[0].Name)
			killIn(workerpool.Deleting, 8, 11*time.Minute)
			finish(2)

			w.setSize(0)
			killIn(workerpool.Leaving, 100)
			killIn(workerpool.Deleting, 4)
			finish(0)
			if len(w.created) != 3 {
				t.Errorf("two members and a replacement took the machines %v", w.created)
			}
		})
	}
}

func TestBrokenDriverDeletesNothing(t *testing.T) {
	w := newWorld(t, 1, 3, withDriver)
	w.kill(w.scale(2)[0].Name)
	for finding, answer := range map[string]struct {
		list driver.List
		err  error
	}{
		"no result within 1m":        {err: errors.New("driver list: no result within 1m")},
		"lists no machines":          {},
		"although its node is Ready": {list: driver.List{Machines: []workerpool.Machine{{Name: "of-another-account"}}}},
	} {
		w.list = func() (driver.List, error) { return answer.list, answer.err }
		w.scale(0, time.Hour, time.Hour)
		if r := w.record(); len(w.running) != 2 || len(r.In(workerpool.Ready)) != 2 {
			t.Fatalf("%s: %+v", finding, r)
		}
		w.wantFinding(finding)
	}
	w.list = nil
	w.scale(2)
	w.wantSettled(2)

	w.scale(3)
	w.wantFinding("quota exceeded")
	w.scale(2, time.Hour)
	w.wantSettled(2)
}

func TestBudgetsAndVolumesKeepAMember(t *testing.T) {
	w := newWorld(t, 1, 2, withDriver)
	members := w.scale(2)
	volume, budget := kube.Object(kube.Volumes, "", "data"), kube.Object(kube.Budgets, "default", "db")
	w.patch(kube.Object(kube.Nodes, "", members[1].Name), `{"metadata": {"labels": {"any/disk": "7"}}}`)
	w.AddObject(volume, "{spec: {nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: any/disk, operator: In, values: ['7']}]}]}}}}")
	w.AddObject(budget, "{metadata: {namespace: default}, spec: {minAvailable: 1, selector: {matchLabels: {app: db}}}, status: {disruptionsAllowed: 0}}")
	w.AddObject(kube.Object(kube.Pods, "default", "db"), "{metadata: {namespace: default, labels: {app: db}, ownerReferences: [{kind: Job, name: db, controller: true}]}, "+
		"spec: {nodeName: "+members[0].Name+"}, status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}}")
	w.patch(kube.Object(kube.Nodes, "", members[0].Name), `{"spec": {"taints": [{"key": "node.kubernetes.io/unschedulable"}]}}`) // as the controller manager would
	w.scale(0)
	w.wantFinding("cannot be evicted")
	w.wantFinding("each remaining node has a local volume")
	nodes, err := w.store.Nodes(t.Context())
	if has := nodes[members[1].Name].Metadata.Annotations; err != nil || has["cluster-autoscaler.kubernetes.io/scale-down-disabled"] != "true" || len(w.running) != 2 {
		t.Fatalf("%d machines, and the annotations %v: %v", len(w.running), has, err)
	}
	w.scale(2)
	if nodes, err = w.store.Nodes(t.Context()); err != nil || len(w.record().In(workerpool.Ready)) != 2 || nodes[members[0].Name].Spec.Unschedulable || len(w.running) != 2 {
		t.Fatalf("the leaving member was not rolled back: %+v, %v", w.record(), err)
	}
	for _, path := range []string{volume, budget} {
		w.delete(path)
	}
	w.scale(0)
	w.wantSettled(0)
}

// The operator's commands do not touch a member whose reset may have begun.
func TestDrainedMemberIsLeftOut(t *testing.T) {
	w := newWorld(t, 1, 1, withDriver)
	name := w.scale(1)[0].Name
	_, err := w.store.Update(t.Context(), "batch", func(r *workerpool.Record) error {
		r.Members[0].Phase, r.Members[0].Problem = workerpool.Leaving, "an earlier drain was blocked"
		return nil
	})
	must(t, err)
	for _, cordoned := range []bool{false, true} {
		w.patch(kube.Object(kube.Nodes, "", name), fmt.Sprintf(`{"spec": {"unschedulable": %t}}`, cordoned))
		r, err := w.tryApply()
		if must(t, err); slices.Contains(r.Plan.Hosts(), name) == cordoned {
			t.Errorf("cordoned: %t; the plan has %q", cordoned, r.Plan.Hosts())
		}
	}
}

func TestUnhealthyMemberTakesNoPods(t *testing.T) {
	w := newWorld(t, 1, 1, withDriver+", taints: ['"+fakefleet.Poison+":PreferNoSchedule']")
	m := w.scale(1)[0]
	nodes, err := w.store.Nodes(t.Context())
	must(t, err)
	if taints := fmt.Sprint(nodes[m.Name].Spec.Taints); m.Phase != workerpool.Joining || !strings.Contains(taints, workerpool.StartupTaint) {
		t.Errorf("%+v has the taints %s", m, taints)
	}
	w.wantFinding("poisoned")
}

func TestOneBadMachineDoesNotStopTheOthers(t *testing.T) {
	w := newWorld(t, 1, 3, withDriver)
	w.unused[0].PowerOff()
	must(t, os.Remove(w.unused[1].Root+"/usr/sbin/nft"))
	w.scale(3)
	if r := w.record(); len(r.In(workerpool.Ready)) != 1 {
		t.Errorf("%+v", r)
	}
	w.wantFinding("nft")
}

func TestDeadSpareIsResetBeforeItsNextUse(t *testing.T) {
	w := newWorld(t, 1, 2, "max: 2, machines: [{address: 198.18.0.3}, {address: 198.18.0.4}]")
	first := w.scale(1)[0]
	machine := w.Machines[first.Machine.Addresses[0].As4()[3]-1]
	if first.Machine.HostKey != machine.HostKey() {
		t.Errorf("the first contact has recorded %q", first.Machine.HostKey)
	}
	machine.PowerOff()
	if all := w.scale(1, 11*time.Minute, 0); len(all) != 2 || !all[0].Revoked || all[1].Phase != workerpool.Ready {
		t.Fatalf("%+v", all)
	}
	w.wantFinding("its machine is not reset")
	must(t, machine.PowerOn())
	if all := w.scale(0); len(all) > 0 {
		t.Fatalf("%+v", all)
	}
	for _, m := range w.unused {
		if _, err := os.Stat(m.Root + facts.ClusterFile); err == nil {
			t.Errorf("%s is not reset", m.Name)
		}
	}
}

func TestSpareThatRejectsTheKeyIsReportedAtOnce(t *testing.T) {
	w := newWorld(t, 1, 1, "max: 1, machines: [{address: 198.18.0.3}]")
	other := filepath.Join(t.TempDir(), "key")
	_, err := sshkey.Create(other, "unknown to the machine")
	must(t, err)
	w.shape.More = strings.Replace(w.shape.More, "pool-key", other, 1)
	w.apply()
	w.scale(1)
	w.wantFinding("198.18.0.3:22 rejects the pool's key for user")
}

func TestExternalMachinesAllJoin(t *testing.T) {
	w := newWorld(t, 1, 2, withDriver)
	list := driver.List{External: true, Borrowed: true}
	for _, m := range w.unused {
		list.Machines = append(list.Machines, workerpool.Machine{Name: m.Name, Addresses: []netip.Addr{m.Address}})
	}
	w.list = func() (driver.List, error) { return list, nil }
	if w.scale(0); len(w.record().In(workerpool.Ready)) != 2 {
		t.Fatalf("%+v", w.record())
	}
	w.unused[0].PowerOff()
	list.Machines = list.Machines[1:]
	left := w.scale(0, 11*time.Minute)
	if nodes, _ := w.store.Nodes(t.Context()); len(left) != 1 || len(nodes) != 3 || len(w.created) > 0 {
		t.Errorf("%+v, with %d nodes", left, len(nodes))
	}
}

// As after a failover to a site with other addresses.
func TestMemberOutsideTheSubnetCanLeave(t *testing.T) {
	w := newWorld(t, 1, 1, withDriver)
	w.kill(w.scale(1)[0].Name)
	w.shape.More = strings.Replace(w.shape.More, "198.18.0.0/16", "198.19.0.0/16", 1)
	w.apply()
	w.scale(0, time.Hour)
	w.wantSettled(0)
}

func TestPausedPoolsAreLeftAlone(t *testing.T) {
	w := newWorld(t, 1, 1, withDriver)
	member := w.scale(1)[0]
	w.patch(workerpool.Path, `{"data": {"paused": "a drill", "size.batch": "0"}}`)
	w.run(t.Context(), w.keeper(0), time.Hour)
	w.wantSettled(1)
	w.wantFinding("a drill")
	r, err := w.tryApply()
	if _, contacted := r.Before.Facts[member.Name]; contacted || err != nil {
		t.Errorf("apply has logged in to a member: %t, %v", contacted, err)
	}
}

func TestKeeperMakesWayForAnOperator(t *testing.T) {
	w := newWorld(t, 1, 1, withDriver)
	w.setSize(1)
	joining := make(chan struct{})
	var once sync.Once
	w.At = func(ctx context.Context, p fakefleet.Point) {
		if p.Host == "w-2" && strings.Contains(p.What, "kubelet") {
			once.Do(func() {
				close(joining)
				<-ctx.Done()
			})
		}
	}
	var working sync.WaitGroup
	k := w.keeper(0)
	working.Go(func() { w.run(t.Context(), k) })
	<-joining
	w.apply()
	working.Wait()
	if m := w.record().Members[0]; m.Phase != workerpool.Joining || m.Problem != "" {
		t.Errorf("%+v", m)
	}
}

// The records are requested from a second control plane if the first is slow. The pool must not remember that login as canceled.
func TestLoadingMembersCancelsNoLogin(t *testing.T) {
	w := newWorld(t, 3, 0, withDriver)
	w.operate(func(c *cluster.Cluster) {
		c.Pool.SSH.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if !poll.Sleep(ctx, 4*time.Second) {
				return nil, ctx.Err()
			}
			return w.Dial(ctx, network, address)
		}
		c.LoadMembers(t.Context())
		_, err := c.Pool.Link(t.Context(), c.Inventory.ControlPlanes()[1])
		must(t, err)
	})
}

// BenchmarkJoin reports how much longer 200 members take than 20, with the sizes in turn.
func BenchmarkJoin(b *testing.B) {
	took := map[int]float64{}
	for b.Loop() {
		for _, size := range []int{20, 200} {
			w := newWorld(b, 1, size, "max: 200, driver: driver")
			k := w.keeper(0)
			k.Log = slog.New(slog.DiscardHandler)
			w.setSize(size)
			begun := time.Now()
			w.run(b.Context(), k)
			took[size] += time.Since(begun).Seconds()
			w.wantSettled(size)
		}
	}
	b.ReportMetric(took[20]/float64(b.N), "s/20")
	b.ReportMetric(took[200]/float64(b.N), "s/200")
	b.ReportMetric(took[200]/took[20], "ratio")
}
