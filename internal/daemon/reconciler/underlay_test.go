// SPDX-License-Identifier: Apache-2.0

package reconciler_test

import (
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/reconciler"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// uplink has the addresses that a host serves.
type uplink struct {
	served map[netip.Addr]bool
	during func() // what happens while an address is served
}

func (u *uplink) Served() (map[netip.Addr]bool, error) { return maps.Clone(u.served), nil }

func (u *uplink) Serve(a netip.Addr) error {
	u.served[a] = true
	u.during()
	return nil
}

func (u *uplink) Release(all ...netip.Addr) error {
	for _, a := range all {
		delete(u.served, a)
	}
	return nil
}

// A host answers for the pods that it has, and for no others.
func TestUnderlay(t *testing.T) {
	own, stray := netip.MustParseAddr("10.0.0.100"), netip.MustParseAddr("10.0.0.199")
	prepare := func(t *testing.T) (*testNode, *uplink) {
		h, u := newTestNode(t), &uplink{served: map[netip.Addr]bool{own: false, stray: true}, during: func() {}}
		h.write(pod, strings.NewReplacer("10.244.1.5/24", own.String()+"/32", `"K8S_POD_NAME",`, `"K8S_POD_UID", "old"], ["K8S_POD_NAME",`).Replace(h.read(pod)))
		h.Config.Underlay = &templates.Underlay{Network: inventory.Underlay{Addresses: []inventory.AddressRange{{First: stray, Last: stray}}}}
		h.Reconciler.Underlay = u
		return h, u
	}
	t.Run("repairs", func(t *testing.T) {
		h, u := prepare(t)
		now := time.Now()
		h.Host.Now = func() time.Time { return now }
		h.Once(t.Context())
		if !maps.Equal(u.served, map[netip.Addr]bool{own: true, stray: true}) {
			t.Errorf("at first: %v", u.served)
		}
		now = now.Add(time.Hour)
		h.Once(t.Context())
		if !maps.Equal(u.served, map[netip.Addr]bool{own: true}) {
			t.Errorf("later: %v", u.served)
		}
		if r := h.report(); len(r.Errors) > 0 || r.Repairs["underlay"] != 1 {
			t.Errorf("report: %+v", r)
		}
	})
	t.Run("a test pod", func(t *testing.T) {
		h, u := prepare(t)
		h.write(templates.TestPodsDir+"/one/results/"+filepath.Base(pod), h.read(pod))
		if err := os.Remove(h.Host.Path(pod)); err != nil {
			t.Fatal(err)
		}
		if h.Once(t.Context()); !u.served[own] {
			t.Error("the host does not answer for it")
		}
	})
	t.Run("a pod that ends meanwhile", func(t *testing.T) {
		h, u := prepare(t)
		u.during = func() { h.kernel.delete("veth1") }
		h.Once(t.Context())
		if _, serves := u.served[own]; serves {
			t.Error("the host answers for a pod that has ended")
		}
	})
	t.Run("a pod that was replaced elsewhere while the host was cut off", func(t *testing.T) {
		h, u := prepare(t)
		for _, has := range []string{"old", "new"} {
			h.cluster.addresses = []map[string]any{{"metadata": map[string]any{"name": own.String(), "labels": map[string]string{"muster-project.github.io/pod": has}}}}
			if err := h.Hear(t.Context()); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				if h.Once(t.Context()); u.served[own] != (has == "old") {
					t.Errorf("the address belongs to the %s pod, and the host with the old one answers: %t", has, u.served[own])
				}
			}
		}
	})
}

var _ reconciler.Underlay = &uplink{}
