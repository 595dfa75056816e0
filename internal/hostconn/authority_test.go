// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/phases"
)

func trust() certstep.Trust { return certstep.Trust{CA: pki.Kubernetes, Path: "/etc/trusted.crt"} }

// loseCA deletes the CA of cp-1 without muster, so that the step authority creates another.
func (f *fleet) loseCA(t *testing.T) {
	t.Helper()
	root := f.machines["cp-1"].root
	if err := errors.Join(os.Remove(filepath.Join(root, authority().CertPath)), os.Remove(filepath.Join(root, authority().KeyPath))); err != nil {
		t.Fatal(err)
	}
}

func TestAuthorityIsFetchedOnceForAllHosts(t *testing.T) {
	f := newFleet(t)
	var calls atomic.Int32
	f.machines["cp-1"].intercept = func(ctx context.Context, r protocol.Request, w *protocol.Writer, agent protocol.Handler) error {
		if r.Op == protocol.OpAuthority {
			calls.Add(1)
		}
		return agent.Handle(ctx, r, w)
	}
	f.apply(t, "cp-1", authority())
	for _, name := range []string{"w-1", "w-2", "w-1"} {
		f.apply(t, name, trust())
	}
	if calls.Load() != 1 {
		t.Errorf("the control plane got %d calls, want 1", calls.Load())
	}
}

func TestHostsGetAChangedAuthority(t *testing.T) {
	f := newFleet(t)
	f.apply(t, "cp-1", authority())
	f.apply(t, "w-1", trust())
	expect := func(when string, got []step.State) {
		t.Helper()
		if slices.Contains(got, step.Unchanged) {
			t.Errorf("%s: %v: the host keeps the previous CA", when, got)
		}
	}

	f.loseCA(t)
	f.apply(t, "cp-1", authority())
	expect("after a task of the control plane", f.apply(t, "w-1", trust()))

	f.apply(t, "cp-1", trust())
	f.apply(t, "w-1", trust())
	f.loseCA(t)
	expect("within that task", f.apply(t, "cp-1", authority(), trust()))

	f.apply(t, "w-1", trust())
	f.loseCA(t)
	other := newFleet(t)
	other.apply(t, "cp-1", authority())
	cert, err := os.ReadFile(filepath.Join(other.machines["cp-1"].root, authority().CertPath))
	if err != nil {
		t.Fatal(err)
	}
	f.machines["cp-1"].put(t, phases.PKI(pki.Kubernetes.CertFile()), "Latin-1: \xe4\n"+string(cert))
	if _, err := f.Facts(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	expect("after a change by another operator", f.apply(t, "w-1", trust()))
	if got, err := os.ReadFile(filepath.Join(f.machines["w-1"].root, trust().Path)); err != nil || !strings.Contains(string(got), "\xe4\n") {
		t.Errorf("the copy is not exact: %q, %v", got, err)
	}
}
