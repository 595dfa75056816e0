// SPDX-License-Identifier: Apache-2.0

package fakefleet_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// apply runs the workflow as a script does, without a way to confirm.
func (f changing) apply(confirm func(context.Context, cluster.Question) error) (err error) {
	f.open(func(c *cluster.Cluster) {
		c.Options.Confirm = confirm
		_, err = c.Apply(f.t.Context(), cluster.ApplyOptions{})
	})
	return err
}

func (f changing) asks(about string) {
	f.t.Helper()
	if err := f.apply(nil); !errors.Is(err, cluster.ErrNotConfirmed) || !strings.Contains(err.Error(), about) {
		f.t.Fatalf("got %v, want a question about %q", err, about)
	}
}

func TestAnOutdatedFileOfTheInventoryNeedsConsent(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 1, Workers: 1})
	release := func(text string) {
		f.must(os.WriteFile(filepath.Join(filepath.Dir(f.InventoryPath()), "motd"), []byte(text), 0o644))
	}
	f.edit("backup: {", "files: [{path: /etc/motd, from: motd}]\nbackup: {")
	for _, text := range []string{"first", "second"} {
		release(text)
		f.must(f.apply(nil))
	}
	release("first")
	f.asks("outdated inventory")
	f.must(f.apply(cluster.Yes))
	f.must(f.apply(nil))
	release("third")
	f.must(f.apply(nil))
}

func TestProtectionsThatGoOffAreListed(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 1, Workers: 1})
	f.edit("backup: {", "podSecurity: {enforce: privileged}\napi: {audit: none}\naddons: {network-policies: {enabled: false}}\nbackup: {")
	want := []string{"add-on network-policies", "the Pod Security Standard baseline", "the audit log"}
	if got := f.observe().Applied.TakesAway(); !slices.Equal(got, want) {
		t.Errorf("takes away %q", got)
	}
}

func TestPoliciesThatHadNoEffectNeedConsent(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 1, Workers: 1})
	enforces := func() bool {
		_, err := os.Stat(f.Machines[1].Root + templates.UnitDir + "/" + templates.NetworkPoliciesService)
		return err == nil
	}
	if !enforces() {
		t.Fatal("a new cluster enforces no policies")
	}
	f.edit("backup: {", "addons: {network-policies: {enabled: false}}\nbackup: {")
	f.must(f.apply(nil))
	f.AddObject(kube.Object(kube.NetworkPolicies, "shop", "deny-all"), "metadata: {namespace: shop, name: deny-all}")
	f.edit("{enabled: false}", "{}")
	f.asks("shop/deny-all")
	f.reach(cluster.Converge{Hosts: []string{f.Machines[1].Name}})
	if enforces() {
		t.Fatal("policies are enforced without consent")
	}
	f.must(f.apply(cluster.Yes))
	if !enforces() {
		t.Error("policies are not enforced")
	}
}

func TestALocalVolumeStopsARemovalBeforeTheQuestion(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 1, Workers: 2})
	w := f.Machines[2].Name
	f.AddObject(kube.Volumes+"/disk", "{metadata: {name: disk}, spec: {capacity: {storage: 1Gi}, persistentVolumeReclaimPolicy: Retain, "+
		"nodeAffinity: {required: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: ["+w+"]}]}]}}}}")
	want := "the released PersistentVolume disk (1Gi) on " + w
	lists := func(r cluster.Result) bool {
		return slices.ContainsFunc(r.Plan.Losses, func(l plan.Loss) bool { return l.What == want })
	}
	f.open(func(c *cluster.Cluster) {
		g := cluster.Remove{Hosts: []string{w}}
		for _, c.Options.DryRun = range []bool{true, false} {
			if r, err := c.Remove(t.Context(), g); !strings.HasPrefix(fmt.Sprint(err), "the cluster would lose "+want) || !lists(r) {
				t.Errorf("dry run %t: %v, with the losses %v", c.Options.DryRun, err, r.Plan.Losses)
			}
		}
		c.Options.Confirm, g.Drain.DeleteLocalData = cluster.Yes, true
		if r, err := c.Remove(t.Context(), g); err != nil || !lists(r) {
			t.Errorf("as the refusal advises: %v, with the losses %v", err, r.Plan.Losses)
		}
	})
}

func TestAPodWithoutAControllerStopsARemovalBeforeTheQuestion(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 1, Workers: 2})
	w := f.Machines[2].Name
	f.AddObject(kube.Object(kube.Pods, "shop", "db"), "{metadata: {namespace: shop, name: db}, spec: {nodeName: "+w+", volumes: [{name: cache, emptyDir: {}}]}, status: {phase: Running}}")
	f.open(func(c *cluster.Cluster) {
		c.Options.DryRun = true
		for refusal, drain := range map[string]leave.Drain{
			"has no controller":      {DeleteLocalData: true},
			"keeps data on the node": {DeleteUnmanaged: true},
			"<nil>":                  {DeleteLocalData: true, DeleteUnmanaged: true},
		} {
			drain.Timeout = time.Minute
			r, err := c.Remove(t.Context(), cluster.Remove{Hosts: []string{w}, Drain: drain})
			if !strings.Contains(fmt.Sprint(err), refusal) {
				t.Errorf("got %v, want %q", err, refusal)
			}
			if text := r.Question.String(); !strings.Contains(text, "the pod shop/db on "+w) || !strings.Contains(text, "the emptyDir data of pod shop/db") {
				t.Errorf("the losses lack the pod: %s", text)
			}
		}
	})
}

func TestAnInstalledHostThatTheFileLacksFailsApply(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 1, Workers: 2})
	f.AddObject(kube.Nodes+"/virtual", "metadata: {name: virtual}") // of another program
	f.must(f.apply(nil))
	f.must(f.Describe(fakefleet.Shape{ControlPlanes: 1, Workers: 1}))
	if err := f.apply(nil); !strings.Contains(fmt.Sprint(err), "also has "+f.Machines[2].Name+",") {
		t.Errorf("apply: %v", err)
	}
	f.must(f.Describe(fakefleet.Shape{ControlPlanes: 1, Workers: 2}))
	f.must(f.apply(nil)) // the earlier file, which reverts nothing

	f.reach(cluster.Remove{Hosts: []string{f.Machines[2].Name}})
	f.must(f.Describe(fakefleet.Shape{ControlPlanes: 1, Workers: 1}))
	f.must(f.apply(nil))
	f.must(f.Describe(fakefleet.Shape{ControlPlanes: 1, Workers: 2}))
	f.asks("outdated inventory") // which would install the removed host
}
