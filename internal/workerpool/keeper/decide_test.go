// SPDX-License-Identifier: Apache-2.0

package keeper

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/store"
	"github.com/muster-project/muster/inventory"
)

// fullPool returns nine ready members, of which the first ones are silent.
func fullPool(silent int) (*view, *workerpool.Record) {
	v := &view{
		pool: inventory.Pool{Name: "p", Max: 9, ReplaceAfter: 10 * time.Minute, Subnets: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}},
		now:  time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), nodes: map[string]store.Node{}, volumes: map[string]kube.PinnedVolume{},
	}
	r := &workerpool.Record{Size: 9}
	for i := range r.Size {
		m := workerpool.Machine{Name: fmt.Sprint("p-", i)}
		r.Members = append(r.Members, workerpool.Member{Name: m.Name, Phase: workerpool.Ready, Machine: m})
		v.list.Machines = append(v.list.Machines, m)
		v.setReady(m.Name, i >= silent)
	}
	return v, r
}

func (v *view) setReady(name string, ready bool) {
	var n store.Node
	if ready {
		n.Status.Conditions = kube.Conditions{{Type: "Ready", Status: "True"}}
	}
	v.nodes[name] = n
}

// after decides every 30 seconds, and returns how many members are given up in the end.
func (v *view) after(d time.Duration, r *workerpool.Record) int {
	end := v.now.Add(d)
	for v.decide(r); v.now.Before(end); v.decide(r) {
		v.now = v.now.Add(longPause)
	}
	return len(r.In(workerpool.Deleting))
}

func TestDeadMembersAreReplacedOneAtATime(t *testing.T) {
	v, r := fullPool(3)
	for want, step := range []time.Duration{9 * time.Minute, time.Minute, time.Minute, time.Minute} {
		if got := v.after(step, r); got != want || len(r.Members) > v.pool.Max {
			t.Fatalf("at %s, %d of %d are given up, want %d", v.now, got, len(r.Members), want)
		}
	}
}

func TestNoReplacementWhileManyAreSilent(t *testing.T) {
	v, r := fullPool(4)
	if got := v.after(time.Hour, r); got != 0 || r.Problem == "" {
		t.Fatalf("%d are given up, with the problem %q", got, r.Problem)
	}
	v.setReady("p-0", true)
	if got := v.after(9*time.Minute, r); got != 0 {
		t.Errorf("%d are given up while the others return", got)
	}
	if got := v.after(time.Hour, r); got != 3 {
		t.Errorf("%d are given up in the end, want 3", got)
	}
}

func TestWhatProtectsADeadMember(t *testing.T) {
	for want, change := range map[string]func(*view, *workerpool.Member, *store.Node){
		"local volume data": func(v *view, m *workerpool.Member, _ *store.Node) {
			v.volumes[m.Name] = kube.PinnedVolume{Name: "data"}
		},
		"cordoned": func(_ *view, _ *workerpool.Member, n *store.Node) { n.Spec.Unschedulable = true },
		"cannot turn it off": func(v *view, m *workerpool.Member, n *store.Node) {
			m.Machine.Name, v.list.Machines[0].Name = "spare", "spare"
			n.Status.VolumesAttached = []struct{}{{}}
		},
		"of the cluster": func(v *view, _ *workerpool.Member, _ *store.Node) {
			for i := range 5 {
				v.setReady(fmt.Sprint("w-", i), false)
			}
		},
	} {
		v, r := fullPool(1)
		var node store.Node
		change(v, &r.Members[0], &node)
		v.nodes["p-0"] = node
		if got := v.after(time.Hour, r); got != 0 || !strings.Contains(r.Problem+r.Members[0].Problem, want) {
			t.Errorf("%s: %+v", want, r)
		}
	}
}

func TestStraysCountTowardMax(t *testing.T) {
	v, r := fullPool(0)
	r.Members = r.Members[1:]
	if got := v.after(time.Hour, r); got != 0 || len(r.Members) != 8 || r.Strays != "p-0" || r.Problem == "" {
		t.Errorf("%+v", r)
	}
}

func TestMachineOutsideTheSubnetIsNotContacted(t *testing.T) {
	v, r := fullPool(0)
	r.Members[0].Enter(workerpool.Creating, v.now)
	v.list.Machines[0] = workerpool.Machine{Name: "p-0", Addresses: []netip.Addr{netip.MustParseAddr("198.51.100.1")}, HostKey: "key"}
	v.after(time.Minute, r)
	if m := r.Members[0]; m.Phase != workerpool.Creating || !strings.Contains(m.Problem, "subnet") {
		t.Errorf("%+v", m)
	}
}

func TestShrinkingSparesAMemberInMaintenance(t *testing.T) {
	v, r := fullPool(1)
	var cordoned store.Node
	cordoned.Spec.Unschedulable = true
	v.nodes["p-0"] = cordoned
	r.Size--
	if v.after(time.Minute, r); r.Members[0].Phase != workerpool.Ready || r.Members[8].Phase != workerpool.Leaving {
		t.Errorf("%+v", r)
	}
	if v.after(time.Hour, r); len(r.In(workerpool.Ready)) != 9 {
		t.Errorf("the member that has not left yet is not the substitute: %+v", r)
	}
}

func TestMemberThatReturnsLateIsDrainedIfItHasASubstitute(t *testing.T) {
	for most, want := range map[int]workerpool.Phase{9: workerpool.Ready, 10: workerpool.Leaving} {
		v, r := fullPool(1)
		v.pool.Max = most
		v.after(time.Hour, r)
		v.setReady("p-0", true)
		if v.after(time.Hour, r); r.Members[0].Phase != want {
			t.Errorf("with max %d: %+v", most, r.Members[0])
		}
	}
}

func TestMembersWhoseVolumesCanMoveLeaveLast(t *testing.T) {
	v, r := fullPool(0)
	v.movesVolumes = true
	v.volumes["p-8"], v.volumes["p-7"] = kube.PinnedVolume{Name: "directory", Directory: true}, kube.PinnedVolume{Name: "disk"}
	for _, want := range [][]string{{"p-7", "p-8"}, {"p-7"}} {
		v.shrink(r, 7)
		var staying []string
		for _, m := range r.Where(workerpool.Member.Wanted) {
			staying = append(staying, m.Name)
		}
		if !slices.Equal(staying, want) {
			t.Errorf("%q stay, want %q", staying, want)
		}
	}
}
