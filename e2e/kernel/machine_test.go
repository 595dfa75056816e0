// SPDX-License-Identifier: Apache-2.0

//go:build vm

package kernel

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/e2e/internal/evidence"
	"github.com/muster-project/muster/internal/lab"
)

// machine boots a bare lab machine, cp-1, for as long as the test takes, and
// copies a folder to the home of root.
func machine(t *testing.T, name, folder string) *lab.Lab {
	t.Helper()
	muster := filepath.Join(t.TempDir(), "muster")
	build(t, "build", "-o", muster, "../../cmd/muster")
	name = free(t, name)
	if err := lab.Down(t.Context(), name); err != nil {
		t.Fatal(err)
	}
	l, err := lab.Up(t.Context(), lab.Spec{
		Name: name, Machines: lab.Standard(1, 0, 0, 1024), Bare: true, Forwarder: []string{muster, "lab", "forward"},
	}, func(e lab.Event) { t.Log(e) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		evidence.Keep(t, l)
		if err := l.Down(context.Background()); err != nil {
			t.Error(err)
		}
	})
	err = l.Unpack(t.Context(), "cp-1", "/root", func(w *tar.Writer) error { return w.AddFS(os.DirFS(folder)) })
	if err != nil {
		t.Fatalf("send the tests: %v", err)
	}
	return l
}

// free picks the name of a lab that no other run of these tests uses: NAME,
// NAME-2 and so on. The kernel frees one when its run has ended, however it
// did, and the next run removes what it left.
func free(t *testing.T, name string) string {
	t.Helper()
	for n, try := 2, name; ; n, try = n+1, fmt.Sprintf("%s-%d", name, n) {
		f, err := os.OpenFile(filepath.Join(os.TempDir(), "muster-e2e-"+try+".lock"), os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			t.Cleanup(func() { f.Close() })
			return try
		}
		f.Close()
		if !errors.Is(err, unix.EWOULDBLOCK) {
			t.Fatal(err)
		}
	}
}

func build(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// transcript is what tests print on another machine. It passes on what they
// measured and how they ended, as it comes: some take most of an hour.
type transcript struct {
	t    *testing.T
	all  strings.Builder
	rest string // a line that has not ended
}

func (o *transcript) Write(p []byte) (int, error) {
	o.all.Write(p)
	o.rest += string(p)
	for {
		line, rest, ended := strings.Cut(o.rest, "\n")
		if !ended {
			return len(p), nil
		}
		o.rest = rest
		if strings.Contains(line, "--- ") || strings.HasPrefix(line, "    fault_") || strings.Contains(line, "new connections") {
			o.t.Log(strings.TrimSpace(line))
		}
	}
}

// judge reads how the tests ended; err is that of their program.
func (o *transcript) judge(err error) {
	o.t.Helper()
	if out := o.all.String(); err != nil || !strings.Contains(out, "\nPASS") || strings.Contains(out, "--- SKIP") {
		o.t.Errorf("not all passed, or some were skipped on a kernel that has everything: %v\n%s", err, out)
	}
}
