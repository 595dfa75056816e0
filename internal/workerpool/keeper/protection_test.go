// SPDX-License-Identifier: Apache-2.0

package keeper_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/workerpool"
)

// addVolume creates a PersistentVolume with a claim, which only some members can mount.
func (w *world) addVolume(members ...string) {
	for _, name := range members {
		w.patch(kube.Object(kube.Nodes, "", name), `{"metadata": {"labels": {"disk": "a"}}}`)
	}
	w.AddObject(kube.Object(kube.Claims, "default", "data"), "{metadata: {namespace: default}, spec: {volumeName: data}}")
	w.AddObject(kube.Object(kube.Volumes, "", "data"), "{status: {phase: Bound}, spec: {local: {path: /data}, claimRef: {namespace: default, name: data}, "+
		"nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: In, values: [a]}]}]}}}}")
}

// edit changes the record as an administrator could.
func (w *world) edit(change func(*workerpool.Record)) {
	_, err := w.store.Update(w.t.Context(), "batch", func(r *workerpool.Record) error {
		change(r)
		return nil
	})
	must(w.t, err)
}

func TestDriverThatListsOnlyRunningMachines(t *testing.T) {
	w := newWorld(t, 1, 3, withDriver)
	off := w.scale(2)[0].Name
	node := kube.Object(kube.Nodes, "", off)
	w.patch(node, `{"spec": {"unschedulable": true}}`)
	w.kill(off)
	w.hidden[off] = true
	if m := w.scale(2, time.Hour, time.Hour)[0]; m.Name != off || m.Phase != workerpool.Ready || w.running[off] == nil {
		t.Fatalf("the cordoned member is given up: %+v", w.record())
	}
	w.wantFinding("cordoned")

	w.patch(node, `{"spec": {"unschedulable": null}}`)
	if members := w.scale(2, time.Hour); len(members) != 2 || members[0].Name == off {
		t.Errorf("the member stays after the end of its cordon: %+v", members)
	}
	if w.running[off] == nil {
		t.Error("the driver was called to delete a machine that it does not list")
	}
}

func TestPodsThatStopADrainStopAReplacement(t *testing.T) {
	const (
		owner    = "ownerReferences: [{kind: Job, name: db, controller: true}]"
		emptyDir = "volumes: [{name: scratch, emptyDir: {}}]"
		deleted  = ", deletionTimestamp: '2027-01-01T00:00:00Z'"
		timedOut = "{type: DisruptionTarget, status: 'True', reason: DeletionByTaintManager}"
	)
	for name, c := range map[string]struct{ metadata, spec, condition, want string }{
		"bare pod":                   {want: "default/db has no controller"},
		"emptyDir":                   {owner, emptyDir, "", "emptyDir scratch"},
		"deleted for its dead node":  {owner + deleted, emptyDir, timedOut, "emptyDir scratch"},
		"deleted by its owner":       {owner + deleted, emptyDir, "", ""},
		"annotated as safe to evict": {"annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: 'true'}" + deleted, emptyDir, timedOut, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 2, withDriver)
			dead := w.scale(1)[0].Name
			w.AddObject(kube.Object(kube.Pods, "default", "db"), fmt.Sprintf("{metadata: {namespace: default, %s}, spec: {nodeName: %s, %s}, status: {phase: Running, conditions: [%s]}}",
				c.metadata, dead, c.spec, c.condition))
			w.kill(dead)
			members := w.scale(1, time.Hour, time.Hour)
			if c.want == "" {
				w.wantSettled(1)
				return
			}
			if len(members) != 2 || !strings.Contains(members[0].Problem, c.want) || members[1].Phase != workerpool.Ready || w.running[dead] == nil {
				t.Fatalf("want the member and a substitute: %+v", members)
			}
			nodes, err := w.store.Nodes(t.Context())
			if has := nodes[dead].Metadata.Annotations; err != nil || has["cluster-autoscaler.kubernetes.io/scale-down-disabled"] != "true" {
				t.Errorf("cluster-autoscaler may remove the node, which has the annotations %v: %v", has, err)
			}
			w.operate(func(c *cluster.Cluster) {
				_, err := c.Remove(t.Context(), cluster.Remove{Hosts: []string{dead}, Dead: true})
				must(t, err)
			})
			w.scale(1, time.Hour)
			w.wantSettled(1)
		})
	}
}

func TestRecordAloneDeletesNoVolume(t *testing.T) {
	w := newWorld(t, 1, 2, withDriver)
	members := w.scale(2)
	w.addVolume(members[0].Name)
	w.kill(members[0].Name)
	w.edit(func(r *workerpool.Record) {
		for i := range r.Members {
			r.Members[i].Phase = workerpool.Deleting
			r.Members[i].Revoked = true
		}
	})
	left := w.scale(0, time.Hour) // world.Delete fails the test if the running member is not drained first
	if len(left) != 1 || w.running[members[0].Name] == nil {
		t.Fatalf("%+v", left)
	}
	w.wantFinding("local volume data")
}

func TestVolumeOfTwoMembersKeepsOne(t *testing.T) {
	w := newWorld(t, 1, 2, withDriver)
	members := w.scale(2)
	w.addVolume(members[0].Name, members[1].Name)
	if left := w.scale(0, time.Hour); len(left) != 1 || len(w.running) != 1 {
		t.Fatalf("%+v", left)
	}
	w.wantFinding("local volume data")
}

func TestMachineThatIsOnlyInTheRecordDoesNotJoin(t *testing.T) {
	w := newWorld(t, 1, 1, withDriver)
	m := w.unused[0]
	w.patch(workerpool.Path, fmt.Sprintf(`{"data": {"pool.batch": %q}}`, fmt.Sprintf(
		`{"members": [{"name": "batch-aaaaaaaa", "phase": "joining", "machine": {"name": "batch-aaaaaaaa", "addresses": [%q], "hostKey": %q}}]}`, m.Address, m.HostKey())))
	w.unused = nil
	w.scale(1)
	if nodes, err := w.store.Nodes(t.Context()); err != nil || len(nodes) != 2 {
		t.Errorf("%d nodes: %v", len(nodes), err)
	}
}
