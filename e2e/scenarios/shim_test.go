// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// shims: every way of running a pod works, and the kubelet learns how it ended.
func (u *user) shims(t *testing.T) {
	u.kubectl(t, "apply", "-f", "testdata/shims.yaml")
	for _, name := range []string{"by-default", "by-annotation", "by-class-pod", "by-class-runc"} {
		u.ended(t, name, "Error 7")
		if got := strings.Fields(u.kubectl(t, "logs", name)); strings.Join(got, " ") != "out err" && strings.Join(got, " ") != "err out" {
			t.Errorf("%s wrote %q", name, got)
		}
	}
	// systemd often removes the cgroup before anyone has read why a process ended.
	u.kubectl(t, "wait", "pod/hungry", "--for=jsonpath={.status.phase}=Failed", "--timeout=5m")
	const reasons = "jsonpath={.status.containerStatuses[*].state.terminated.reason}"
	if got, want := u.kubectl(t, "get", "pod", "hungry", "-o", reasons), "OOMKilled OOMKilled OOMKilled Error"; got != want {
		t.Errorf("hungry ended with %s, want %s", got, want)
	}
	u.resize(t)
	// The scheduler may have left a host without any pod.
	busy := strings.Fields(u.kubectl(t, "get", "pods", "-A", "--field-selector=status.phase=Running", "-o", "jsonpath={.items[*].spec.nodeName}"))
	for _, h := range u.shimStatus(t) {
		if h.Shim.Mode != "node" || slices.Contains(busy, h.Name) && h.Shim.Containers == 0 {
			t.Errorf("%s: %+v", h.Name, h.Shim)
		}
	}
}

// ended waits for a pod's container and compares reason and exit status.
func (u *user) ended(t *testing.T, pod, want string) {
	t.Helper()
	var got string
	eventually(t, time.Minute, pod+" has ended", func() error {
		got = u.kubectl(t, "get", "pod", pod, "-o", "jsonpath={.status.containerStatuses[0].state.terminated.reason} {.status.containerStatuses[0].state.terminated.exitCode}")
		if got == "" {
			return fmt.Errorf("it is %s", u.kubectl(t, "get", "pod", pod, "-o", "jsonpath={.status}"))
		}
		return nil
	})
	if got != want {
		t.Errorf("%s ended with %s, want %s", pod, got, want)
	}
}

// resize gives a running container more memory (KEP-1287).
func (u *user) resize(t *testing.T) {
	u.kubectl(t, "wait", "--for=condition=Ready", "pod/steady", "--timeout=5m")
	u.kubectl(t, "patch", "pod", "steady", "--subresource=resize", "--patch",
		`{"spec":{"containers":[{"name":"main","resources":{"requests":{"memory":"48Mi"},"limits":{"memory":"48Mi"}}}]}}`)
	eventually(t, time.Minute, "steady has more memory", func() error {
		if got := u.kubectl(t, "exec", "steady", "--", "cat", "/sys/fs/cgroup/memory.max"); got != strconv.Itoa(48<<20) {
			return fmt.Errorf("its limit is %s", got)
		}
		return nil
	})
}

type hostShim struct {
	Name string
	Shim struct {
		Mode                       string
		Containers, WorkerRestarts int
	}
}

func (u *user) shimStatus(t *testing.T) []hostShim {
	t.Helper()
	var st struct{ Hosts []hostShim }
	if err := json.Unmarshal([]byte(u.muster(t, "status", "-o", "json").stdout), &st); err != nil {
		t.Fatal(err)
	}
	return st.Hosts
}

// kinds runs containers of every kind that Kubernetes knows, with both modes.
func (u *user) kinds(t *testing.T) {
	defer u.allowPrivileged(t)()
	text, err := os.ReadFile("testdata/kinds.yaml")
	if err != nil {
		t.Fatal(err)
	}
	classes, manifests := []string{"muster", "muster-pod"}, t.TempDir()
	for _, class := range classes {
		if err := os.WriteFile(filepath.Join(manifests, class+".yaml"), bytes.ReplaceAll(text, []byte("CLASS"), []byte(class)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	u.kubectl(t, "apply", "-f", manifests)
	for _, class := range classes {
		u.ended(t, "host-pids-"+class, "Error 5")
		eventually(t, 2*time.Minute, "a failing probe restarts a container", func() error {
			const restarts = `jsonpath={.status.containerStatuses[?(@.name=="sick")].restartCount}`
			if got := u.kubectl(t, "get", "pod", "kinds-"+class, "-o", restarts); got == "" || got == "0" {
				return errors.New("not yet")
			}
			return nil
		})
		u.kubectl(t, "wait", "--for=condition=Ready", "pod/kinds-"+class, "--timeout=5m")
		if got := u.attach(t, class, "word\n"); !strings.Contains(got, "got word") {
			t.Errorf("%s: what was typed came to nothing: %q", class, got)
		}
	}
	u.kubectl(t, "delete", "-f", manifests, "--grace-period=1")
}

// attach types into a container that has just started, and gives what it says.
func (u *user) attach(t *testing.T, class, text string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(u.dir, "kubectl"), "run", "typed-"+class, "--image=muster.local/agnhost:2.66.1",
		"--restart=Never", "--rm", "--stdin", "--overrides", `{"spec":{"runtimeClassName":"`+class+`"}}`, "--command", "--", "sh", "-c", "read x; echo got $x; sleep 1")
	cmd.Env, cmd.Stdin = u.env, strings.NewReader(text)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("kubectl run: %v\n%s", err, out)
	}
	return string(out)
}

// podsOutliveShims kills and replaces everything that serves containers but the
// supervisor; no container notices, and none of their lines is missing.
func (u *user) podsOutliveShims(t *testing.T) {
	const identities = `jsonpath={range .items[*]}{.metadata.name}{" "}{range .status.containerStatuses[*]}{.containerID}{" "}{.restartCount}{" "}{end}{"\n"}{end}`
	before := u.kubectl(t, "get", "pods", "-A", "-o", identities)
	for _, m := range []string{"cp-1", "w-1", "w-2"} {
		for range 5 {
			u.on(t, m, "pkill -KILL -f 'muster-v2 [w]orker'; sleep 0.2")
		}
		u.on(t, m, "systemctl reload muster-shim; sleep 0.5; systemctl restart containerd; pkill -KILL -f 'muster-v2 [w]orker'")
	}
	// A kubelet that has lost containerd tries again after a few seconds.
	for _, p := range u.hello(t) {
		eventually(t, time.Minute, "exec in "+p.name, func() error {
			if r := u.run(t, "kubectl", "", "exec", p.name, "--", "true"); r.code != 0 {
				return fmt.Errorf("%s", r)
			}
			return nil
		})
	}
	u.kubeletVerbs(t)
	if after := u.kubectl(t, "get", "pods", "-A", "-o", identities); after != before {
		t.Errorf("containers have changed:\nbefore %s\nafter %s", before, after)
	}
	for _, h := range u.shimStatus(t) {
		if h.Shim.WorkerRestarts < 5 {
			t.Errorf("%s: %+v", h.Name, h.Shim)
		}
	}
	u.countsOn(t)
	u.kubectl(t, "delete", "-f", "testdata/shims.yaml", "--grace-period=1")
}

// countsOn looks for gaps in what steady writes.
func (u *user) countsOn(t *testing.T) {
	t.Helper()
	want := 1
	for _, line := range strings.Fields(u.kubectl(t, "logs", "steady")) {
		if line != strconv.Itoa(want) {
			t.Errorf("after line %d comes %s", want-1, line)
			return
		}
		want++
	}
	if want < 20 {
		t.Errorf("only %d lines", want-1)
	}
}
