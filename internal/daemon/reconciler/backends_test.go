// SPDX-License-Identifier: Apache-2.0

package reconciler_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/reconciler"
)

// use changes the backend that flannel announces on a node.
func use(n map[string]any, backend string) {
	n["metadata"].(map[string]any)["annotations"].(map[string]string)["flannel.alpha.coreos.com/backend-type"] = backend
}

// changeBackend does so while the reconciler runs.
func (h *testNode) changeBackend(i int, backend string) {
	h.Helper()
	use(h.cluster.nodes[i], backend)
	text, err := json.Marshal(map[string]any{"type": "MODIFIED", "object": h.cluster.nodes[i]})
	if err != nil {
		h.Fatal(err)
	}
	h.cluster.events <- string(text)
	h.settle()
}

// expect compares lines of the kernel's state; those with a leading "-" must not be there.
func (h *testNode) expect(when string, lines ...string) {
	h.Helper()
	state := h.kernel.state()
	for _, line := range lines {
		text, absent := strings.CutPrefix(line, "-")
		if strings.Contains(state, text) == absent {
			h.Errorf("%s: expected %q in\n%s", when, line, state)
		}
	}
}

const (
	near, far   = "route {To:10.244.0.0/24 Via:10.0.0.11 Link:eth0}", "route {To:10.244.2.0/24 Via:10.244.2.0 Link:flannel.1}"
	toWireGuard = "route {To:10.244.0.0/16 Via:invalid IP Link:flannel-wg} refused:false"
	refused     = "route {To:10.244.0.0/16 Via:invalid IP Link:} refused:true"
)

// While hosts change from vxlan to host-gw in turn, all pods stay connected.
func TestChangesToHostGateway(t *testing.T) {
	running(t, func(h *testNode) {
		h.changeBackend(1, "host-gw")
		h.expect("this host has changed", near, far, "link flannel.1 ")
		h.changeBackend(0, "host-gw")
		h.expect("another one too", near, far, "link flannel.1 ")
		h.changeBackend(2, "host-gw")
		h.expect("all have", near, "route {To:10.244.2.0/24 Via:10.9.0.1 Link:eth0}", "link flannel.1 ")
		time.Sleep(2 * time.Minute)
		h.expect("a minute later", near, "-link flannel.1 ")
		changes := h.kernel.changes
		h.settle()
		if r := h.report(); len(r.Errors) > 0 || h.kernel.changes != changes {
			t.Errorf("it does not settle: %+v", r)
		}
	})
}

// Packets between two hosts with wireguard are encrypted, those to other hosts are not yet.
func TestChangesToWireGuardAndBack(t *testing.T) {
	running(t, func(h *testNode) {
		h.kernel.change(func() { h.kernel.links["flannel-wg"] = reconciler.Link{Kind: "wireguard", Up: true} })
		h.changeBackend(1, "wireguard")
		h.expect("this host has changed", near, far, toWireGuard, refused)
		h.changeBackend(0, "wireguard")
		h.expect("another one too", "-"+near, far, toWireGuard, refused)
		h.kernel.change(func() { h.kernel.delete("flannel-wg") })
		h.settle()
		h.expect("while flanneld restarts", "-"+near, refused)
		h.kernel.change(func() { h.kernel.routes = nil })
		h.settle()
		h.expect("without the device and with routes flushed", "-"+near, refused)
		h.changeBackend(1, "vxlan")
		h.expect("this host has changed back", near, far, "-"+refused)
	})
}
