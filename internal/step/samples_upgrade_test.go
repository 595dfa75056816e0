// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/steptest"
)

const (
	releases = "/opt/muster/releases/app"
	version1 = releases + "/1.0.0-0a1b2c3d4e5f/bin/app"
	version2 = releases + "/2.0.0-0f1e2d3c4b5a/bin/app"
	version3 = releases + "/3.0.0-1f1e2d3c4b5a/bin/app"
	app      = "/opt/muster/bin/app"
)

// addBackups installs a muster-etcd on a host with one backup, which is two hours old.
func addBackups(w world) {
	w.Write(musterEtcd, 0o755, "")
	created := w.Clock.Add(-2 * time.Hour)
	w.Exec.Programs[musterEtcd] = func(context.Context, io.Reader, []string) (string, error) {
		return fmt.Sprintf(`{"backups":[{"created":%q,"restorable":true}]}`, created.Format(time.RFC3339)), nil
	}
	w.Exec.Programs["systemctl"] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
		if argv[1] == "start" { // which joins a scheduled run that keeps failing
			return "", steptest.ExitError(1)
		}
		created = w.Clock
		return "", nil
	}
}

// upgradeSamples are the steps of an upgrade.
func upgradeSamples() []sample {
	return []sample{
		{
			kind: "program",
			make: func(w world) step.Step {
				w.Write(app, 0o755, "version 1")
				w.Write(version2, 0o755, "version 2")
				return step.Program{Path: app, Target: version2, SHA256: sum("version 2")}
			},
			corrupt: map[string]func(world){"the former version": func(w world) { relink(w, app, version1) }},
			silence: loop(app),
		},
		{
			kind: "old-versions",
			make: func(w world) step.Step {
				for i, v := range []string{version1, version2, version3} {
					w.Write(v, 0o755, v)
					older(w, v, 3-i)
				}
				relink(w, app, version3)
				return step.OldVersions{Dir: releases}
			},
			corrupt: map[string]func(world){"another one": func(w world) { w.Write(version1, 0o755, "") }},
			silence: func(w world) { w.Unreadable("/opt/muster/bin") },
		},
		{
			kind:    "backup",
			make:    func(w world) step.Step { addBackups(w); return etcdstep.Backup{Within: time.Hour} },
			corrupt: map[string]func(world){"two hours later": func(w world) { w.Clock = w.Clock.Add(2 * time.Hour) }},
			silence: func(w world) { w.Exec.Fail = errSilent },
		},
		{
			kind: "settled",
			make: func(w world) step.Step {
				addPod(w, "shop/cart-1", "status.conditions: [{type: Ready, status: 'False'}]")
				return apistep.Settled{As: admin, Before: workload.Levels{"ReplicaSet shop/": {Ready: 1}}, Timeout: time.Minute}
			},
			fulfil: func(w world) {
				w.API.Set("/api/v1/namespaces/shop/pods/cart-1", parse(w, "[{type: Ready, status: 'True'}]"), "status", "conditions")
			},
			corrupt: map[string]func(world){"a new pod": func(w world) { addPod(w, "shop/cart-1") }},
			silence: silentAPI,
		},
	}
}

func sum(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// older makes the directory of a version some hours old.
func older(w world, program string, hours int) {
	at := w.Clock.Add(-time.Duration(hours) * time.Hour)
	dir := w.Host.Path(program[:len(program)-len("/bin/app")])
	if err := os.Chtimes(dir, at, at); err != nil {
		w.T.Fatal(err)
	}
}

// The version that is used and the one before it stay.
func TestOldVersions(t *testing.T) {
	w := steptest.New(t)
	for i, v := range []string{version1, version2, version3} {
		w.Write(v, 0o755, v)
		older(w, v, 3-i)
	}
	relink(w, app, version3)
	apply(t, w, step.OldVersions{Dir: releases})
	if w.Exists(version1) || !w.Exists(version2) || !w.Exists(version3) {
		t.Error("wrong versions are left")
	}
	relink(w, app, version2) // back again
	done(t, w, step.OldVersions{Dir: releases}, true)
}

// Earlier versions of muster had all programs of Kubernetes in one file beside their links.
func TestFormerMultiCall(t *testing.T) {
	const multi, kubelet, scheduler = "/opt/muster/bin/kubernetes", "/opt/muster/bin/kubelet", "/opt/muster/bin/kube-scheduler"
	w := steptest.New(t)
	w.Write(multi, 0o755, "all")
	relink(w, kubelet, "/opt/muster/releases/kubernetes/1.36.3-da6845a8d4ab/bin/kubernetes")
	relink(w, scheduler, "kubernetes")
	clean := step.OldVersions{Dir: "/opt/muster/releases/kubernetes"}
	w.Write("/opt/muster/releases/kubernetes/1.36.3-da6845a8d4ab/bin/kubernetes", 0o755, "all")
	done(t, w, clean, true)
	w.Remove(scheduler)
	apply(t, w, clean)
	if w.Exists(multi) {
		t.Error("the former file is left")
	}
}

// A program that only changes its place restarts no service.
func TestProgramKeepsContent(t *testing.T) {
	w := steptest.New(t)
	w.Write(app, 0o755, "version 1")
	for text, want := range map[string]bool{"version 1": true, "version 2": false} {
		p := step.Program{Path: app, Target: version2, SHA256: sum(text)}
		if keeps, err := p.Keeps(t.Context(), w.Host); keeps != want || err != nil {
			t.Errorf("%s: %t, %v", text, keeps, err)
		}
	}
}

// Jobs and pods without a controller may never be ready, and neither need those that were not
// before.
func TestSettledIgnores(t *testing.T) {
	w := steptest.New(t)
	const broken = "status.conditions: [{type: Ready, status: 'False'}]"
	addPod(w, "shop/job", broken, "metadata.ownerReferences: [{kind: Job, name: j, controller: true}]")
	addPod(w, "shop/alone", broken, "metadata.ownerReferences: []")
	addPod(w, "shop/before-1", broken, "metadata.ownerReferences: [{kind: ReplicaSet, name: before, controller: true}]")
	addPod(w, "shop/ended", "status.phase: Succeeded")
	s := apistep.Settled{As: admin, Before: workload.Levels{"Job shop/j": {Ready: 1}}}
	done(t, w, s, true)
	s.Before["ReplicaSet shop/before"] = workload.Level{Ready: 1}
	if _, err := s.Done(t.Context(), w.Host); !strings.HasPrefix(fmt.Sprint(err), "not ready: ReplicaSet shop/before (0 of 1): pod before-1: ") {
		t.Error(err)
	}
}

// A program that is ready does not count while it reports another version.
func TestConditionsCompareVersions(t *testing.T) {
	w := steptest.New(t)
	w.Write(admin.Cert, 0o644, "certificate")
	w.API.Put("/readyz", "ok")
	w.API.Put("/version", `{"gitVersion": "v1.36.8"}`)
	addNode(w, "status: {nodeInfo: {kubeletVersion: v1.36.8}, conditions: [{type: Ready, status: 'True'}]}")
	for version, want := range map[string]bool{"": true, "1.36.8": true, "1.37.3": false} {
		for _, s := range []step.Step{
			apistep.Ready{As: admin, Path: "/readyz", Version: version},
			apistep.NodeReady{As: admin, Node: "w-1", Condition: "Ready", Version: version},
		} {
			got, err := s.Done(t.Context(), w.Host)
			if got != want || !want && !strings.HasSuffix(fmt.Sprint(err), "reports version 1.36.8 instead of 1.37.3") {
				t.Errorf("%s with version %q: %t, %v", s, version, got, err)
			}
		}
	}
}

// A pod that is refused, by a quota or a Pod Security Standard, is in no list of pods. The drain of the
// next node would end the rest of its workload.
func TestSettledWaitsForPodsThatAreNotCreated(t *testing.T) {
	for kind, resource := range map[string]string{"Deployment": "deployments", "StatefulSet": "statefulsets"} {
		w := steptest.New(t)
		at := "/apis/apps/v1/namespaces/shop/" + resource + "/cart"
		w.API.Add(at, "spec: {replicas: 2}\nstatus: {replicas: 1}")
		w.API.Add(at+"-deleted", "metadata: {deletionTimestamp: '2026-03-01T12:00:00Z'}\nspec: {replicas: 2}")
		owned := []string{"metadata.ownerReferences: [{kind: " + kind + ", name: cart, controller: true}]", "status.conditions: [{type: Ready, status: 'True'}]"}
		if kind == "Deployment" {
			owned = append(owned, "metadata.ownerReferences: [{kind: ReplicaSet, name: cart-1, controller: true}]", "metadata.labels: {pod-template-hash: '1'}")
		}
		addPod(w, "shop/cart-a", owned...)
		s := apistep.Settled{As: admin, Before: workload.Levels{kind + " shop/cart": {Ready: 2}, kind + " shop/cart-deleted": {Ready: 2}}}
		if _, err := s.Done(t.Context(), w.Host); err == nil || err.Error() != "not ready: "+kind+" shop/cart (1 of 2): its other pods do not exist" {
			t.Errorf("%s: %v", kind, err)
		}
		done(t, w, apistep.Settled{As: admin, Before: workload.Levels{kind + " shop/cart": {Ready: 1}}}, true)
		addPod(w, "shop/cart-b", owned...)
		done(t, w, s, true)
	}
}
