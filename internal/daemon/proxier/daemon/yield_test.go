// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/muster-project/muster/internal/daemon/proxier"
	"github.com/muster-project/muster/internal/daemon/proxier/proxiertest"
)

// retired is a kernel in which connections end one after the other.
type retired struct {
	left []int // connections, at each count
	fail error // of the last count
	did  []string
}

func (r *retired) yield() error { r.did = append(r.did, "yield"); return nil }

func (r *retired) connections(context.Context) (int, error) {
	if len(r.left) == 0 {
		return 0, r.fail
	}
	n := r.left[0]
	r.left = r.left[1:]
	return n, nil
}

func (r *retired) cleanUp(context.Context) error { r.did = append(r.did, "clean up"); return nil }

func TestHandOver(t *testing.T) {
	broken := errors.New("no netlink")
	for name, test := range map[string]struct {
		r    retired
		did  []string
		want error
	}{
		"connections end":            {retired{left: []int{3, 3, 1}}, []string{"yield", "clean up"}, nil},
		"muster-proxier runs again":  {retired{left: []int{3}, fail: errOwnAgain}, []string{"yield"}, nil},
		"the kernel does not answer": {retired{left: []int{3}, fail: broken}, []string{"yield"}, broken},
	} {
		synctest.Test(t, func(t *testing.T) {
			err := handOver(t.Context(), &test.r, slog.New(slog.NewTextHandler(io.Discard, nil)))
			if !errors.Is(err, test.want) || !slices.Equal(test.r.did, test.did) {
				t.Errorf("%s: %v after %q", name, err, test.r.did)
			}
		})
	}
}

// While muster-proxier runs, and on a host where it has not, nothing is changed.
func TestNothingToHandOver(t *testing.T) {
	r := retiringKernel{filepath.Join(t.TempDir(), "state")}
	if err := r.yield(); !errors.Is(err, errOwnAgain) {
		t.Errorf("a host without muster-proxier: %v", err)
	}
	running, err := present(r.stateDir)
	if err != nil {
		t.Fatal(err)
	}
	defer running.Close()
	if _, err := r.connections(t.Context()); !errors.Is(err, errOwnAgain) {
		t.Errorf("muster-proxier runs: %v", err)
	}
}

// Virtual servers of other programs may have connections for ever.
func TestOwnConnections(t *testing.T) {
	k := &proxiertest.Kernel{}
	if err := k.Prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	own := proxier.Frontend{Addr: netip.MustParseAddrPort("10.96.0.10:80"), Proto: proxier.TCP}
	other := proxier.Frontend{Addr: netip.MustParseAddrPort("192.0.2.7:80"), Proto: proxier.TCP}
	pod := proxier.Dest{Addr: netip.MustParseAddrPort("10.244.1.5:80"), Weight: 1}
	k.Meddle(func(s proxier.State) {
		for _, f := range []proxier.Frontend{own, other} {
			s.Servers[f] = proxier.Server{Options: proxier.Options{Scheduler: "rr"}, Dests: []proxier.Dest{pod}}
		}
		s.Elements[proxier.FrontendElement(proxier.SetOwned, own)] = struct{}{}
	})
	k.Connect(proxier.RealServerID{Frontend: own, Addr: pod.Addr}, 2)
	k.Connect(proxier.RealServerID{Frontend: other, Addr: pod.Addr}, 5)
	if n, err := ownConnections(t.Context(), k); n != 2 || err != nil {
		t.Errorf("%d connections, %v", n, err)
	}
}
