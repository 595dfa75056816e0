// SPDX-License-Identifier: Apache-2.0

//go:build vm && soak

package scenarios

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestHundredPods fills one node with pods of both modes. None of their
// containers is lost when containerd restarts or hangs, nor when it starts while
// the shim's worker hangs.
//
//verify:release
//verify:cores 2
func TestHundredPods(t *testing.T) {
	machines := lab.Standard(1, 1, 0, 1536)
	machines[1].MemoryMiB = 6144
	u := newUser(t, lab.Spec{Name: "soak", Machines: machines})
	u.muster(t, "init")
	u.muster(t, "sample") // brings the image
	text, err := os.ReadFile("testdata/hundred.yaml")
	if err != nil {
		t.Fatal(err)
	}
	manifests := t.TempDir()
	for _, class := range []string{"muster", "muster-pod"} {
		if err := os.WriteFile(filepath.Join(manifests, class+".yaml"), bytes.ReplaceAll(text, []byte("CLASS"), []byte(class)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// A pod that began while the service was slow to answer has one too.
	const podShims = "pgrep -fc 'muster-v2 [p]od' || true"
	others := u.on(t, "w-1", podShims)
	u.kubectl(t, "apply", "-f", manifests)
	// The kubelet begins with all pods at once, and gives up each after four minutes.
	for n := 5; n <= 50; n += 5 {
		u.kubectl(t, "scale", "deployment", "-l", "app=hundred", fmt.Sprintf("--replicas=%d", n))
		u.kubectl(t, "rollout", "status", "deployment", "-l", "app=hundred", "--timeout=9m")
		t.Logf("%d pods run", 2*n)
	}
	const identities = `jsonpath={range .items[*]}{.metadata.name}{" "}{range .status.containerStatuses[*]}{.containerID}{" "}{.restartCount}{"\n"}{end}{end}`
	before := u.kubectl(t, "get", "pods", "-l", "app=hundred", "-o", identities)
	if n := strings.Count(before, "containerd://"); n != 100 {
		t.Fatalf("%d containers", n)
	}
	for _, fault := range []struct{ what, how string }{
		{"containerd restarts", "systemctl restart containerd"},
		{"containerd restarts while the shim's worker hangs", "pkill -STOP -f 'muster-v2 [w]orker'; systemctl restart containerd"},
		{"containerd is killed", "p=$(systemctl show -P MainPID containerd); kill -9 $p; until systemctl is-active -q containerd && [ $(systemctl show -P MainPID containerd) != $p ]; do sleep 0.1; done"},
		{"containerd hangs for 20 s", "systemctl kill --kill-whom=main --signal=STOP containerd; sleep 20; systemctl kill --kill-whom=main --signal=CONT containerd"},
		{"the shim is replaced", "systemctl reload muster-shim"},
	} {
		took := u.on(t, "w-1", "a=$(date +%s%N); "+fault.how+"; echo $((($(date +%s%N)-a)/1000000)) ms")
		t.Logf("%s: %s", fault.what, took)
		// A new pod shows that all of them work again.
		u.kubectl(t, "run", "after", "--image=muster.local/agnhost:2.66.1", "--restart=Never", "--rm", "--attach", "--quiet", "--pod-running-timeout=5m",
			`--overrides={"spec":{"nodeName":"w-1"}}`, "--command", "--", "true")
		after := u.kubectl(t, "get", "pods", "-l", "app=hundred", "-o", identities)
		if changed := difference(before, after); changed != "" {
			t.Fatalf("%s: containers have changed:\n%s", fault.what, changed)
		}
	}
	t.Log(u.on(t, "w-1", "curl -s --unix-socket /run/muster-shim/metrics.sock http://localhost/metrics | grep -v '#'; free -m"))
	u.kubectl(t, "delete", "-f", manifests, "--cascade=foreground", "--timeout=5m")
	// containerd gives up the deletion of some on a busy node. The kubelet removes these
	// later, one after the other.
	eventually(t, 3*time.Minute, "the pods' shims end", func() error {
		if now := u.on(t, "w-1", podShims); now != others {
			return fmt.Errorf("%s run, and before there were %s", now, others)
		}
		return nil
	})
}
