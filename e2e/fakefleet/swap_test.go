// SPDX-License-Identifier: Apache-2.0

package fakefleet_test

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/phases/leave"
)

// without deletes the entry of a host from the inventory.
func (f changing) without(host string) (undo func()) {
	return f.edit(regexp.MustCompile(`- \{name: `+host+`,.*\n`).FindString(f.read(f.InventoryPath())), "")
}

// swapping returns a cluster whose inventory has cp-4 in place of cp-3.
func swapping(t *testing.T) changing {
	f := newChanging(t, fakefleet.Shape{ControlPlanes: 4})
	undo := f.without("cp-4")
	f.reach(cluster.Converge{})
	undo()
	f.without("cp-3")
	return f
}

func TestASwapContinuesAfterEachInterruption(t *testing.T) {
	f := swapping(t)
	swap := func(ctx context.Context, old string) (err error) {
		f.open(func(c *cluster.Cluster) {
			c.Options.Confirm = cluster.Yes
			_, err = c.Swap(ctx, cluster.Swap{Old: old, New: "cp-4", Drain: leave.Drain{Timeout: time.Minute}})
		})
		return err
	}
	for old, want := range map[string]string{"cp-2": "is still in the inventory", "cp3": "did you mean cp-3?", "unknown": "is not in the inventory that was applied last"} {
		if err := swap(t.Context(), old); !strings.Contains(fmt.Sprint(err), want) {
			t.Fatalf("%s: got %v, want %q", old, err, want)
		}
	}

	var interrupt atomic.Pointer[func(fakefleet.Point)]
	f.At = func(_ context.Context, p fakefleet.Point) { (*interrupt.Load())(p) }
	for _, at := range []string{"cp-4 after .*etcd.service", "node cp-3 is drained", "cp-3 after .*stop kube-apiserver", "after .no etcd member cp-3", "after .no node cp-3"} {
		ctx, cancel := context.WithCancel(t.Context())
		interrupt.Store(new(func(p fakefleet.Point) {
			if regexp.MustCompile(at).MatchString(p.String()) {
				cancel()
			}
		}))
		if err := swap(ctx, "cp-3"); ctx.Err() == nil {
			t.Fatalf("the swap has ended before %q: %v", at, err)
		}
		cancel()
	}
	interrupt.Store(new(func(fakefleet.Point) {}))
	for range 2 { // the second one finds nothing to do
		f.must(swap(t.Context(), "cp-3"))
	}
	var members []string
	for _, m := range f.observe().Members {
		members = append(members, m.Name)
	}
	if problems := slices.Concat(f.Violations(), f.Problems()); len(problems) > 0 || !slices.Equal(members, []string{"cp-1", "cp-2", "cp-4"}) {
		t.Errorf("members %q, problems %q", members, problems)
	}
}

func TestASwapNamesItsLossesAndOutages(t *testing.T) {
	f := swapping(t)
	f.AddObject(kube.Object(kube.Volumes, "", "data"),
		"{spec: {local: {path: /data}, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [cp-3]}]}]}}}}")
	f.AddObject(kube.Object(kube.Pods, "shop", "db-0"), "{metadata: {namespace: shop, name: db-0, ownerReferences: [{kind: StatefulSet, name: db, controller: true}]}, "+
		"spec: {nodeName: cp-3}, status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}}")
	for _, deletes := range []bool{false, true} {
		f.open(func(c *cluster.Cluster) {
			var findings string
			c.Options.DryRun = true
			c.Options.Events = func(e cluster.Event) { findings += fmt.Sprint(e.Findings) }
			r, err := c.Swap(t.Context(), cluster.Swap{Old: "cp-3", New: "cp-4", Drain: leave.Drain{Timeout: time.Minute, DeleteLocalData: deletes}})
			f.must(err)
			if q := r.Question.String(); !strings.Contains(q, "the backups on cp-3") || strings.Contains(q, "unless another node can take it") != deletes {
				t.Errorf("with DeleteLocalData %t the question is %s", deletes, q)
			}
			if !strings.Contains(r.Question.Text, "local volumes: data.") || !strings.Contains(findings, "StatefulSet shop/db (1 pod)") {
				t.Errorf("the volume or the outage is not named: %s\n%s", r.Question, findings)
			}
		})
	}
}

func TestAKubeconfigAvoidsARemovedControlPlane(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 3})
	path := filepath.Join(t.TempDir(), "config")
	for _, server := range f.Machines[:2] {
		f.open(func(c *cluster.Cluster) {
			_, _, err := c.MergeKubeconfig(t.Context(), cluster.Kubeconfig{Path: path})
			f.must(err)
		})
		if want := fmt.Sprintf("https://%s:6443", server.Address); !strings.Contains(f.read(path), want) {
			t.Errorf("the kubeconfig lacks %s", want)
		}
		f.reach(cluster.Remove{Hosts: []string{server.Name}})
	}
}
