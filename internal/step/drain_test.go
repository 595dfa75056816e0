// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/steptest"
)

func parse(w world, text string) any {
	var value any
	must(w, yaml.Unmarshal([]byte(text), &value))
	return value
}

// successor is how long the last ready pod of a workload waits for another one.
const successor = 2 * time.Minute

var drain = apistep.Drain{As: admin, Node: "w-1", Timeout: 5 * time.Minute}

// drained drains w-1 in a bubble whose time passes by itself, and returns what
// was reported, and how long it took.
func drained(t *testing.T, w world, d apistep.Drain) (reported []string, took time.Duration, err error) {
	t.Helper()
	begun := time.Now()
	err = d.DoReporting(t.Context(), w.Host, func(waitsFor string) { reported = append(reported, waitsFor) })
	return reported, time.Since(begun), err
}

// bubble runs a test with a world and time that passes as soon as all wait.
func bubble(t *testing.T, test func(t *testing.T, w world)) {
	t.Helper()
	w := steptest.New(t)
	synctest.Test(t, func(t *testing.T) { test(t, w) })
}

// What belongs to the node stays, and so does what has finished.
func TestDrainLeaves(t *testing.T) {
	bubble(t, func(t *testing.T, w world) {
		addPod(w, "kube-system/proxy", "metadata.ownerReferences: [{kind: DaemonSet, controller: true}]", "spec.volumes: [{name: tmp, emptyDir: {}}]")
		addPod(w, "kube-system/static", "metadata.annotations: {kubernetes.io/config.mirror: hash}", "metadata.ownerReferences: [{kind: Node}]")
		addPod(w, "shop/import", "status.phase: Succeeded")
		addPod(w, "shop/cart", "spec.nodeName: w-2")
		if done, err := drain.Done(t.Context(), w.Host); err != nil || !done {
			t.Errorf("done: %t, %v", done, err)
		}
		if _, _, err := drained(t, w, drain); err != nil || w.API.Evictions != 0 {
			t.Errorf("%v after %d evictions", err, w.API.Evictions)
		}
	})
}

// A budget that spares one pod at a time is respected until all are elsewhere.
func TestDrainWaitsForABudget(t *testing.T) {
	bubble(t, func(t *testing.T, w world) {
		for i := range 5 {
			addPod(w, fmt.Sprintf("shop/cart-%d", i), "spec.terminationGracePeriodSeconds: 3")
		}
		addBudget(w, "shop/cart", 4)
		reported, took, err := drained(t, w, drain)
		if err != nil {
			t.Fatal(err)
		}
		if done, err := drain.Done(t.Context(), w.Host); err != nil || !done {
			t.Errorf("done: %t, %v", done, err)
		}
		// Five pods one after the other; each replacement takes two seconds.
		if took < 10*time.Second || took > 20*time.Second || w.API.Evictions > 30 {
			t.Errorf("took %s and %d evictions", took, w.API.Evictions)
		}
		want := " cannot be evicted: PodDisruptionBudget shop/cart allows 0 disruptions (4 of 5 healthy, needs 4): " +
			"its other pods have to become ready (4 more left)"
		if all := strings.Join(reported, "\n"); !strings.Contains(all, want) {
			t.Errorf("reported\n%s\nwant one with\n%s", all, want)
		}
	})
}

// Both pods of a workload are on the node: one serves until the other one's successor does.
func TestDrainKeepsOneServing(t *testing.T) {
	const ready, broken = "status.conditions: [{type: Ready, status: 'True'}]", "status.conditions: [{type: Ready, status: 'False'}]"
	bubble(t, func(t *testing.T, w world) {
		_, alone, err := drained(t, w, drain)
		if err != nil {
			t.Fatal(err)
		}
		addPod(w, "shop/cart-1", ready)
		addPod(w, "shop/cart-2", ready)
		reported, took, err := drained(t, w, drain)
		if err != nil || took < alone+time.Second || took > successor {
			t.Errorf("after %v: %v", took, err)
		}
		if want := "shop/cart-2 serves until another pod of ReplicaSet shop/ is ready"; !strings.Contains(strings.Join(reported, "\n"), want) {
			t.Errorf("want %q in %q", want, reported)
		}
	})
	bubble(t, func(t *testing.T, w world) { // the other one never starts
		addPod(w, "shop/cart-1", ready)
		addPod(w, "shop/cart-2", broken, "spec.nodeName: w-2")
		if _, took, err := drained(t, w, drain); err != nil || took < successor || took > successor+time.Minute {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// Two nodes are drained at the same time, and have the last two pods.
func TestDrainsKeepOneServing(t *testing.T) {
	const ready = "status.conditions: [{type: Ready, status: 'True'}]"
	for range 20 {
		bubble(t, func(t *testing.T, w world) {
			addPod(w, "shop/cart-1", ready)
			addPod(w, "shop/cart-2", ready, "spec.nodeName: w-2")
			var all sync.WaitGroup
			for _, node := range []string{"w-1", "w-2"} {
				all.Go(func() { must(w, apistep.Drain{As: admin, Node: node, Timeout: time.Hour}.Do(t.Context(), w.Host)) })
			}
			synctest.Wait()
			if w.API.Evictions != 1 {
				t.Errorf("%d pods were evicted before another one is ready", w.API.Evictions)
			}
			all.Wait()
		})
	}
}

// The successors of the other pods may have no other source for their images.
func TestDrainEvictsTheRegistryLast(t *testing.T) {
	addRegistry := func(w world) {
		addPod(w, "kube-system/registry-1", "status.conditions: [{type: Ready, status: 'True'}]",
			"metadata.ownerReferences: [{kind: Deployment, name: registry, controller: true}]")
	}
	bubble(t, func(t *testing.T, w world) {
		addRegistry(w)
		addPod(w, "shop/cart")
		reported, took, err := drained(t, w, drain)
		if want := "the registry serves until shop/cart has started"; err != nil || took > successor || !slices.Contains(reported, want) {
			t.Errorf("after %v: %v; want %q in %q", took, err, want, reported)
		}
	})
	bubble(t, func(t *testing.T, w world) { // some pod never starts
		addRegistry(w)
		addPod(w, "shop/cart", "spec.nodeName: w-2", "status.phase: Pending")
		if _, took, err := drained(t, w, drain); err != nil || took < successor || took > successor+time.Minute {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// Pods are evicted when the controllers are at work, which take them out of their Services.
func TestDrainWaitsForControllers(t *testing.T) {
	const restart = 20 * time.Second
	bubble(t, func(t *testing.T, w world) {
		addNode(w, "spec: {unschedulable: true}")
		addPod(w, "shop/cart-1")
		time.AfterFunc(restart, func() {
			if w.API.Evictions > 0 {
				t.Error("a pod was evicted before")
			}
			w.API.Set(nodePath, []any{map[string]any{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}}, "spec", "taints")
		})
		reported, took, err := drained(t, w, drain)
		if err != nil || took < restart || !strings.Contains(strings.Join(reported, "\n"), "kube-controller-manager has not added the taint") {
			t.Errorf("after %v: %v, %q", took, err, reported)
		}
	})
}

// During an upgrade, pods are not evicted while the only other node is down.
func TestDrainNeedsAnotherNode(t *testing.T) {
	const other, ready = "/api/v1/nodes/w-2", "apiVersion: v1\nkind: Node\nmetadata: {name: w-2}\nstatus: {conditions: [{type: Ready, status: 'True'}]}\n"
	elsewhere := drain
	elsewhere.Elsewhere = true
	bubble(t, func(t *testing.T, w world) {
		addPod(w, "shop/cart-1")
		w.API.Add(other, strings.Replace(ready, "True", "Unknown", 1))
		_, _, err := drained(t, w, elsewhere)
		if err == nil || !strings.Contains(err.Error(), "no other node takes the pods of w-1; w-2 is not Ready") || w.API.Evictions > 0 {
			t.Errorf("%d evictions, %v", w.API.Evictions, err)
		}
		w.API.Add(other, ready)
		if _, _, err := drained(t, w, elsewhere); err != nil {
			t.Error(err)
		}
	})
}

// What does not come to an end says what is in the way, and what helps.
func TestDrainReportsObstacles(t *testing.T) {
	for _, c := range []struct {
		name, want string
		prepare    func(w world)
		took       time.Duration
	}{
		{
			"budget of all pods", "not within 5m0s: shop/cart-1 cannot be evicted: PodDisruptionBudget shop/cart allows 0 disruptions " +
				"(2 of 2 healthy, needs 2): run more of its pods, or change the budget to allow a disruption (1 more left)",
			func(w world) { addPod(w, "shop/cart-2"); addBudget(w, "shop/cart", 2) }, drain.Timeout,
		},
		{
			"budget that cannot be computed", "not within 5m0s: shop/cart-1 cannot be evicted: PodDisruptionBudget shop/cart cannot be " +
				"computed (no scale): correct it or delete it",
			func(w world) {
				addBudget(w, "shop/cart", 1)
				w.API.Set("/apis/policy/v1/namespaces/shop/poddisruptionbudgets/cart", parse(w,
					"[{type: DisruptionAllowed, status: 'False', reason: SyncFailed, message: no scale}]"), "status", "conditions")
			}, drain.Timeout,
		},
		{
			"two budgets", "shop/cart-1 cannot be evicted: it matches 2 PodDisruptionBudgets, and Kubernetes cannot evict a pod that matches more than one: " +
				"delete PodDisruptionBudget shop/cart or another one",
			func(w world) { addBudget(w, "shop/cart", 0); addBudget(w, "shop/old", 0) }, 0,
		},
		{
			"pod that takes its time", "not within 5m0s: shop/cart-1 is ending",
			func(w world) { addPod(w, "shop/cart-1", "spec.terminationGracePeriodSeconds: 3600") }, drain.Timeout,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w world) {
				addNode(w, "")
				addPod(w, "shop/cart-1")
				c.prepare(w)
				_, took, err := drained(t, w, drain)
				if err == nil || err.Error() != c.want || took != c.took {
					t.Errorf("after %s got\n%v\nwant after %s\n%s", took, err, c.took, c.want)
				}
				evidence := strings.Join(drain.Explain(t.Context(), w.Host), "\n")
				if !strings.Contains(evidence, "shop/cart-1 is still there") || !strings.Contains(evidence, "w-1 is not Ready") {
					t.Errorf("evidence: %s", evidence)
				}
			})
		})
	}
}

// Only a kubelet ends pods: a drain does not wait long for one whose machine has lost power, and continues
// with one that reports again.
func TestDrainOfALostNode(t *testing.T) {
	for _, returns := range []bool{false, true} {
		bubble(t, func(t *testing.T, w world) {
			addNode(w, "status: {conditions: [{type: Ready, status: Unknown}]}")
			addPod(w, "shop/cart-1", "spec.terminationGracePeriodSeconds: 120")
			begun := time.Now()
			err := drain.DoReporting(t.Context(), w.Host, func(string) {
				if returns {
					w.API.Set(nodePath, parse(w, "[{type: Ready, status: 'True'}]"), "status", "conditions")
				}
			})
			if took := time.Since(begun); returns && err != nil || !returns && (took > time.Minute || !strings.Contains(fmt.Sprint(err), "muster maintenance w-1 on --dead")) {
				t.Errorf("it returns: %t; after %s: %v", returns, took, err)
			}
		})
	}
}

// Nothing is lost unless the plan allows it or the pod's owner does.
func TestDrainLosesNothing(t *testing.T) {
	const noData, noController = "shop/db-0 keeps data on the node (emptyDir data)", "shop/db-0 has no controller that would start it elsewhere"
	data := "spec.volumes: [{name: data, emptyDir: {}}, {name: tmp, emptyDir: {medium: Memory}}, {name: config, configMap: {}}]"
	tmp := "metadata.annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: 'tmp'}"
	both := "metadata.annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: 'tmp,data'}"
	safe := "metadata.annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: 'true'}"
	alone := "metadata.ownerReferences: []"
	for _, c := range []struct {
		pod           []string
		allow, refuse apistep.Drain
		want          string
	}{
		{[]string{data, tmp}, apistep.Drain{DeleteLocalData: true}, apistep.Drain{DeleteUnmanaged: true}, noData},
		{[]string{alone}, apistep.Drain{DeleteUnmanaged: true}, apistep.Drain{DeleteLocalData: true}, noController},
		{[]string{data, both}, apistep.Drain{}, apistep.Drain{}, ""},
		{[]string{data, alone, safe}, apistep.Drain{}, apistep.Drain{}, ""},
		{[]string{data, alone, "metadata.deletionTimestamp: '2026-03-01T12:00:00Z'"}, apistep.Drain{}, apistep.Drain{}, ""},
	} {
		bubble(t, func(t *testing.T, w world) {
			addPod(w, "shop/cart-1")
			addPod(w, "shop/db-0", c.pod...)
			try := func(d apistep.Drain) error {
				d.As, d.Node, d.Timeout = admin, "w-1", time.Second
				_, _, err := drained(t, w, d)
				return err
			}
			if c.want != "" {
				if err := try(c.refuse); err == nil || !strings.Contains(err.Error(), c.want) || w.API.Evictions != 0 {
					t.Errorf("%v: got %v after %d evictions, want %s", c.pod, err, w.API.Evictions, c.want)
				}
			}
			if err := try(c.allow); err != nil && !strings.Contains(err.Error(), "is ending") {
				t.Errorf("%v: %v", c.pod, err)
			}
			if w.API.Evictions == 0 {
				t.Errorf("%v: nothing was evicted", c.pod)
			}
		})
	}
}

// restartingAPI gives no answer, or that of a server that starts, to the first calls.
type restartingAPI struct {
	*steptest.API
	answers []error
}

func (r *restartingAPI) Call(ctx context.Context, as kube.Credentials, c kube.Call) ([]byte, error) {
	if len(r.answers) == 0 {
		return r.API.Call(ctx, as, c)
	}
	err := r.answers[0]
	r.answers = r.answers[1:]
	return nil, err
}

func TestDrainDuringAPIRestart(t *testing.T) {
	bubble(t, func(t *testing.T, w world) {
		addPod(w, "shop/cart-1")
		w.Host.API = &restartingAPI{w.API, []error{errSilent, &kube.StatusError{Code: http.StatusServiceUnavailable, Message: "starting"}}}
		reported, _, err := drained(t, w, drain)
		if err != nil || len(reported) == 0 || !strings.Contains(reported[0], "no answer") {
			t.Errorf("reported %q, %v", reported, err)
		}
		w.Host.API = &restartingAPI{w.API, []error{&kube.StatusError{Code: http.StatusForbidden, Message: "not you"}}}
		if _, took, err := drained(t, w, drain); err == nil || took != 0 {
			t.Errorf("forbidden: %v after %s", err, took)
		}
	})
}

// A run that is cut off ends at once with the cause, and the next one goes on.
func TestDrainIsCutOff(t *testing.T) {
	bubble(t, func(t *testing.T, w world) {
		addPod(w, "shop/cart-1", "spec.terminationGracePeriodSeconds: 30")
		why := errors.New("the person pressed Ctrl-C")
		ctx, cancel := context.WithCancelCause(t.Context())
		err := drain.DoReporting(ctx, w.Host, func(string) { cancel(why) })
		if !errors.Is(err, why) {
			t.Errorf("got %v", err)
		}
		if _, took, err := drained(t, w, drain); err != nil || took < 29*time.Second || w.API.Evictions != 1 {
			t.Errorf("second run: %v after %s and %d evictions", err, took, w.API.Evictions)
		}
	})
}
