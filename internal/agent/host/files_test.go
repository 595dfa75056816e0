// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/muster-project/muster/internal/agent/host"
)

// flannel's unit and the reconciler write the CNI configuration at the same time. Each Host
// stands for a process: they share nothing but the files.
func TestProcessesWriteTheSameFile(t *testing.T) {
	root := t.TempDir()
	contents := []string{strings.Repeat("a", 10_000), strings.Repeat("b", 20_000), strings.Repeat("c", 30_000)}
	var all sync.WaitGroup
	for _, data := range contents {
		all.Go(func() {
			h := &host.Host{Root: root}
			for range 50 {
				if err := h.WriteFile("/etc/app.conf", 0o644, "", strings.NewReader(data)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	got, err := os.ReadFile(filepath.Join(root, "etc/app.conf"))
	if err != nil || string(got) != contents[0] && string(got) != contents[1] && string(got) != contents[2] {
		t.Errorf("%d bytes of a mixture, %v", len(got), err)
	}
	if left, err := filepath.Glob(root + "/etc/.*"); len(left) > 0 || err != nil {
		t.Errorf("left behind: %q, %v", left, err)
	}
}

func TestWriteReplacesWhatAnInterruptedOneLeft(t *testing.T) {
	for what, leave := range map[string]func(path string) error{
		"file":      func(path string) error { return os.WriteFile(path, []byte("half"), 0o600) },
		"link":      func(path string) error { return os.Symlink("/nowhere", path) },
		"directory": func(path string) error { return os.Mkdir(path, 0o700) },
	} {
		h := &host.Host{Root: t.TempDir()}
		if err := leave(h.Path(host.Temporary("/app.conf"))); err != nil {
			t.Fatal(err)
		}
		if err := h.WriteFile("/app.conf", 0o644, "", strings.NewReader("whole")); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if got, err := os.ReadFile(h.Path("/app.conf")); string(got) != "whole" {
			t.Errorf("%s: %q, %v", what, got, err)
		}
	}
}
