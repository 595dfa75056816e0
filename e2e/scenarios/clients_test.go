// SPDX-License-Identifier: Apache-2.0

//go:build vm && clients

package scenarios

import (
	"bytes"
	"context"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/lab"
)

// TestClients uses helm, k9s and crictl as docs/install.md describes. It has a bundle of its own,
// so that the default one does not get them.
//
//verify:uses internal/bundle/modules/helm internal/bundle/modules/crictl internal/bundle/modules/k9s
func TestClients(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "bundle")
	t.Setenv("MUSTER_BUNDLE", dir)
	u := newUser(t, lab.Spec{Name: "e2e-clients", Machines: lab.Standard(1, 1, 0, 2048)})
	u.env = append(u.env, "HELM_CACHE_HOME="+filepath.Join(u.dir, "helm-cache"))
	if r := u.run(t, "muster", "", "bundle", "extract", "helm"); r.code != 1 || !strings.Contains(r.stderr, "`muster bundle build --only helm --out "+dir+"`") {
		t.Fatalf("extract from a bundle without helm: %s", r)
	}
	u.muster(t, "bundle", "build", "--only", "helm", "--out", dir)
	u.muster(t, "bundle", "build", "--group", "client")
	u.muster(t, "bundle", "extract", "helm", "k9s", "crictl", "--to", u.dir)
	u.clientVersions(t, dir)

	u.muster(t, "init")
	u.muster(t, "sample") // which has the image of the chart
	for _, m := range []string{"cp-1", "w-1"} {
		if found := u.on(t, m, "find / -xdev -type f '(' -name helm -o -name k9s ')'"); found != "" {
			t.Errorf("%s has received %s", m, found)
		}
	}
	u.client(t, "helm", "install", "hello", "testdata/chart", "--set", "greeting=from-helm", "--wait")
	u.crictlFinds(t, u.kubectl(t, "get", "pod", "hello", "-o", "jsonpath={.spec.nodeName}"), "hello", "from-helm")
	u.k9sShows(t, "hello", "coredns-")
	u.client(t, "helm", "uninstall", "hello", "--wait")
	if left := u.kubectl(t, "get", "pod", "hello", "--ignore-not-found"); left != "" {
		t.Errorf("left after helm uninstall: %s", left)
	}
}

// clientVersions compares the version that each program prints with the bundle's. The linker
// ignores a variable that a new release has renamed.
func (u *user) clientVersions(t *testing.T, dir string) {
	t.Helper()
	b, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	for name, args := range map[string][]string{"helm": {"version", "--short"}, "k9s": {"version", "--short"}, "crictl": {"--version"}} {
		a, err := b.Lookup(name)
		if err != nil {
			t.Fatal(err)
		}
		if got := u.client(t, name, args...); !slices.Contains(strings.Fields(got), "v"+a.Version) {
			t.Errorf("%s prints %q, want v%s", name, got, a.Version)
		}
	}
}

// k9sShows runs k9s in a pseudo terminal until it has drawn the names of some pods.
func (u *user) k9sShows(t *testing.T, pods ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), slowest*30*time.Second)
	defer cancel()
	// Only cells that change are drawn: over the splash screen a name could be in parts.
	cmd := exec.CommandContext(ctx, filepath.Join(u.dir, "k9s"), "--splashless", "--all-namespaces", "--command", "pods")
	cmd.Env = append(slices.Clone(u.env), "TERM=xterm", "K9S_CONFIG_DIR="+t.TempDir(), "K9S_LOGS_DIR="+t.TempDir())
	terminal, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 50, Cols: 250})
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	defer func() { cancel(); _ = cmd.Wait() }() // which reports that it was killed
	var drawn bytes.Buffer
	for _, pod := range pods {
		for !bytes.Contains(drawn.Bytes(), []byte(pod)) {
			if _, err := io.CopyN(&drawn, terminal, 1); err != nil {
				t.Fatalf("k9s has ended without the pod %s: %v\n%q", pod, err, &drawn)
			}
		}
	}
}

// crictlFinds finds a pod, its image and its log on a machine.
func (u *user) crictlFinds(t *testing.T, machine, pod, log string) {
	t.Helper()
	for arguments, want := range map[string]string{
		"pods --state ready": pod,
		"ps --all":           pod,
		"images":             "muster.local/agnhost",
		"logs $(crictl ps --quiet --name greeter)": log,
	} {
		got := u.on(t, machine, "crictl "+arguments+" 2>&1")
		if !slices.Contains(strings.Fields(got), want) || strings.Contains(got, "level=warning") {
			t.Errorf("crictl %s: want %s and no warning, got\n%s", arguments, want, got)
		}
	}
}
