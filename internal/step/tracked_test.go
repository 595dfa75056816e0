// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/templates"
)

// listed returns an object of the inventory's manifests, and has the API know its kind.
func listed(w world, apiVersion, kind, name string) manifeststep.Manifest {
	w.API.Put(kube.Group(apiVersion), fmt.Sprintf(`{"resources": [{"name": "%ss", "kind": %q, "namespaced": true}]}`, strings.ToLower(kind), kind))
	return manifeststep.Manifest{APIVersion: apiVersion, Kind: kind, Name: name, File: "app.yaml", YAML: "metadata: {name: " + name + "}"}
}

func addRevision(w world, number int, status, labels string) {
	w.API.Add(fmt.Sprint("/api/v1/namespaces/default/secrets/web.v", number), fmt.Sprintf(`metadata: {labels: {version: "%d", status: %s, %s}}`, number, status, labels))
}

// withHelm returns a chart on a host whose helm stores revisions, and prints a manifest for other commands.
func withHelm(w world, manifest string) manifeststep.Chart {
	w.Exec.Programs["env"] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
		if m := regexp.MustCompile(`checksum=(\w+),muster-revision=(\d+)`).FindStringSubmatch(strings.Join(argv, " ")); m != nil {
			next := 1
			for w.API.Object(fmt.Sprint("/api/v1/namespaces/default/secrets/web.v", next)) != nil {
				next++
			}
			addRevision(w, next, "deployed", fmt.Sprintf("muster-checksum: %q, muster-revision: %q", m[1], m[2]))
		}
		if slices.Contains(argv, "--output=json") {
			return `{"manifest": ""}`, nil
		}
		return manifest, nil
	}
	return manifeststep.Chart{As: kube.Credentials{Server: "https://127.0.0.1:6443", CA: "/ca.crt"}, Namespace: "default", Name: "web", Archive: []byte("chart")}
}

func manifestSamples() []sample {
	silent := func(w world) { w.API.Fail = errSilent }
	return []sample{
		{
			kind: "chart", silence: silent,
			make: func(w world) step.Step { return withHelm(w, "") },
			corrupt: map[string]func(world){
				"upgraded by hand": func(w world) { addRevision(w, 2, "deployed", `muster-revision: "1"`) },
				"interrupted":      func(w world) { addRevision(w, 2, "pending-upgrade", `muster-revision: "2"`) },
			},
		},
		{
			kind: "manifests", silence: silent,
			make: func(w world) step.Step {
				return manifeststep.Manifests{Objects: []manifeststep.Manifest{listed(w, "v1", "Service", "web"), listed(w, "apps/v1", "Deployment", "web")}}
			},
		},
		{
			kind: "manifests-accepted", silence: silent,
			make: func(w world) step.Step {
				w.API.Webhook = &kube.StatusError{Code: http.StatusUnprocessableEntity}
				return manifeststep.ManifestsAccepted{Objects: []manifeststep.Manifest{listed(w, "v1", "Service", "web")}}
			},
			resolve: func(w world) { w.API.Webhook = &kube.StatusError{Code: http.StatusNotFound} }, // its namespace
		},
		{
			kind: "current-name-servers", silence: loop(templates.KubeletConfigPath),
			make: func(w world) step.Step {
				w.Write(templates.KubeletConfigPath, 0o644, "resolvConf: /etc/resolv.conf")
				w.Write("/etc/resolv.conf", 0o644, "nameserver 192.0.2.2")
				w.Write("/var/log/pods/kube-system_coredns-a_1/0.log", 0o644, "")
				w.Write("/sys/fs/cgroup/kubepods.slice/kubepods-pod1.slice/a.scope/cgroup.procs", 0o644, "7\n")
				w.Write("/run/containerd/a/etc/resolv.conf", 0o644, "nameserver 192.0.2.1")
				w.Write("/run/containerd/a/etc/coredns/Corefile", 0o644, "forward . /etc/resolv.conf")
				execute(w, step.Link{Path: "/proc/7/root", Target: "../../run/containerd/a"})
				return hoststep.CurrentNameServers{}
			},
			resolve: func(w world) { w.Write("/run/containerd/a/etc/resolv.conf", 0o644, "nameserver 192.0.2.2") },
		},
		{
			kind: "manifests-ready", silence: silent,
			make: func(w world) step.Step {
				m := listed(w, "apps/v1", "Deployment", "web")
				execute(w, m)
				return manifeststep.ManifestsReady{File: m.File, Objects: []manifeststep.Manifest{m}, Timeout: time.Minute}
			},
		},
		{
			kind: "privileged-namespace", silence: silent,
			make: func(w world) step.Step {
				w.API.Add("/api/v1/namespaces/storage", "metadata: {name: storage}")
				return manifeststep.PrivilegedNamespace{Name: "storage"}
			},
		},
		{
			kind: "workloads-admitted", silence: silent,
			make: func(world) step.Step { return manifeststep.WorkloadsAdmitted{Once: true} },
		},
		{
			kind: "manifests-pruned", silence: silent,
			make: func(w world) step.Step {
				execute(w, listed(w, "v1", "Service", "web"))
				return manifeststep.ManifestsPruned{}
			},
		},
	}
}

func TestPruningDeletesOnlyWhatItMay(t *testing.T) {
	w := steptest.New(t)
	w.API.Add("/api/v1/namespaces/default/services/older", "spec: {}")
	execute(w, listed(w, "v1", "Service", "older"))
	execute(w, listed(w, "v1", "Service", "removed"))
	execute(w, listed(w, "v1", "Service", "synced"))
	w.API.Set("/api/v1/namespaces/default/services/synced", "{}", "metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration")
	execute(w, listed(w, "v1", "PersistentVolumeClaim", "data"))
	execute(w, listed(w, "example.org/v1beta1", "Widget", "promoted"))
	execute(w, manifeststep.ManifestsPruned{Objects: []manifeststep.Manifest{listed(w, "example.org/v1", "Widget", "promoted")}})
	var left []string
	for _, object := range w.API.Paths() {
		left = append(left, path.Base(object))
	}
	if got := strings.Join(left, " "); got != "data older synced muster-manifests promoted" {
		t.Error(got)
	}
}

func TestReleaseKeepsItsData(t *testing.T) {
	for annotation, removes := range map[string]bool{"a: b": false, `"helm.sh/resource-policy": keep`: true} {
		w := steptest.New(t)
		chart := withHelm(w, "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, annotations: {"+annotation+"}}}")
		execute(w, chart)
		execute(w, listed(w, "v1", "PersistentVolumeClaim", "data"))
		if err := chart.Do(t.Context(), w.Host); (err == nil) != removes {
			t.Errorf("%s: an upgrade without the claim: %v", annotation, err)
		}
		err := manifeststep.ManifestsPruned{As: chart.As}.Do(t.Context(), w.Host)
		if calls := strings.Join(w.Exec.Calls(), "\n"); (err == nil) != removes || strings.Contains(calls, "helm uninstall") != removes {
			t.Errorf("%s: %v\n%s", annotation, err, calls)
		}
	}
}

func TestWorkloadsAreWaitedFor(t *testing.T) {
	for _, c := range []struct{ apiVersion, kind, fields, want string }{
		{"apps/v1", "Deployment", "spec: {replicas: 1}\nstatus: {replicas: 1, updatedReplicas: 1, availableReplicas: 1}", "<nil>"},
		{"apps/v1", "Deployment", "spec: {replicas: 1}\nstatus: {replicas: 2, updatedReplicas: 1, availableReplicas: 1}", "not within 1s: Deployment default/web (1 of 1)"},
		{"apps/v1", "DaemonSet", "status: {desiredNumberScheduled: 2, updatedNumberScheduled: 2, numberAvailable: 1}", "DaemonSet default/web (1 of 2)"},
		{"batch/v1", "Job", `status: {conditions: [{type: Failed, status: "True"}]}`, "has failed"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := steptest.New(t)
			m := listed(w, c.apiVersion, c.kind, "web")
			m.YAML = fmt.Sprintf("kind: %s\nmetadata: {name: web, namespace: default}\n%s", c.kind, c.fields)
			execute(w, m)
			if err := (manifeststep.ManifestsReady{Objects: []manifeststep.Manifest{m}, Timeout: time.Second}).Do(t.Context(), w.Host); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s: %v", c.fields, err)
			}
		})
	}
}

func TestWaitForAStuckWorkloadEndsEarly(t *testing.T) {
	const (
		crashes     = "status: {containerStatuses: [{name: main, restartCount: 3, lastState: {terminated: {exitCode: 2}}}]}\nspec: {nodeName: w-1}"
		pulls       = "status: {containerStatuses: [{name: main, state: {waiting: {reason: ContainerCreating}}}]}\nspec: {nodeName: w-1}"
		unscheduled = "status: {conditions: [{type: PodScheduled, status: 'False', message: Insufficient memory}]}"
	)
	for _, c := range []struct {
		pod, other, reason string
		grows              bool
		minutes            time.Duration
	}{
		{pod: crashes, reason: "exit code 2", minutes: 1},
		{pod: crashes, other: pulls, reason: "exit code 2", minutes: 5},
		{pod: pulls, reason: "does not start yet", minutes: 10},
		{pod: unscheduled, reason: "Insufficient memory", minutes: 1},
		{pod: unscheduled, reason: "Insufficient memory", grows: true, minutes: 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := steptest.New(t)
			m := listed(w, "apps/v1", "DaemonSet", "web")
			m.YAML = "kind: DaemonSet\nmetadata: {name: web, namespace: default}\nstatus: {desiredNumberScheduled: 1}"
			execute(w, m)
			w.API.Add(kube.Object(kube.Pods, "default", "web-1"), "metadata: {ownerReferences: [{kind: DaemonSet, name: web, controller: true}]}\n"+c.pod)
			if c.other != "" {
				w.API.Add(kube.Object(kube.Pods, "default", "db"), c.other)
			}
			var reported []string
			begun := time.Now()
			ready := manifeststep.ManifestsReady{Objects: []manifeststep.Manifest{m}, Timeout: 10 * time.Minute, Grows: c.grows}
			err := ready.DoReporting(t.Context(), w.Host, func(text string) { reported = append(reported, text) })
			if took := time.Since(begun); !strings.Contains(fmt.Sprint(err), c.reason) || !strings.Contains(reported[0], c.reason) || took/time.Minute != c.minutes {
				t.Errorf("%+v: after %s: %v; reported %q", c, took, err, reported)
			}
		})
	}
}

func TestExpiredJobDoesNotRunAgain(t *testing.T) {
	w := steptest.New(t)
	job := listed(w, "batch/v1", "Job", "migrate")
	job.YAML += "\nspec: {ttlSecondsAfterFinished: 0}"
	execute(w, job)
	execute(w, step.NoObject{Path: kube.In(kube.Jobs, "default"), Name: job.Name})
	execute(w, manifeststep.ManifestsReady{Objects: []manifeststep.Manifest{job}, Timeout: time.Minute})
	done(t, w, job, true)
	job.YAML += "\n# next version"
	done(t, w, job, false)
}
