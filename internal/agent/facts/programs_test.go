// SPDX-License-Identifier: Apache-2.0

package facts_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/goprogram"
)

func TestGoPrograms(t *testing.T) {
	h := &host.Host{Root: t.TempDir()}
	if got, err := facts.GoPrograms(h); got == nil || len(got) > 0 || err != nil {
		t.Errorf("a host without muster: %v, %v", got, err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(self)
	if err != nil {
		t.Fatal(err)
	}
	coredns := filepath.Join(h.Root, "image", "coredns")
	for path, content := range map[string][]byte{
		h.Path("/opt/muster/bin/kubernetes"): program, h.Path("/opt/muster/bin/notes.txt"): []byte("text"),
		h.Path("/opt/cni/bin/bridge"): program, coredns: program, filepath.Join(h.Root, "image", "other"): program,
	} {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, content, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	// Two replicas of CoreDNS, another program, one that has just ended, and a kernel thread.
	for link, target := range map[string]string{
		"/opt/muster/bin/kubelet": "kubernetes", "/proc/20/exe": coredns, "/proc/21/exe": coredns,
		"/proc/22/exe": filepath.Join(h.Root, "image", "other"), "/proc/23/exe": "/missing/coredns",
	} {
		if err := os.MkdirAll(filepath.Dir(h.Path(link)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(target, h.Path(link)); err != nil {
			t.Fatal(err)
		}
	}
	got, err := facts.GoPrograms(h)
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, p := range got {
		paths = append(paths, p.Path)
		if p.Go == "" || !slices.ContainsFunc(p.Modules, func(m goprogram.Module) bool { return m.Path == "github.com/muster-project/muster" }) {
			t.Errorf("%s: go %q, modules %v", p.Path, p.Go, p.Modules)
		}
	}
	if want := []string{"/opt/muster/bin/kubernetes", "/opt/cni/bin/bridge", coredns}; !slices.Equal(paths, want) {
		t.Errorf("got %q, want %q", paths, want)
	}
}
