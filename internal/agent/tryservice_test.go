// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/health/diagnose/service"
)

// A host on which no pod starts still tests a Service from its own network.
func TestTryService(t *testing.T) {
	h := newHost(t)
	s := h.dial()
	nowhere := netip.MustParseAddrPort("127.0.0.1:1")
	aims := service.Aims{Service: "shop/web", DNS: nowhere, Name: "web.shop.", TestPod: true, Targets: []service.Target{{Network: "tcp", At: nowhere}}}
	seen, err := protocol.Call[service.Seen](t.Context(), s, protocol.Request{Op: protocol.OpService, Service: &aims})
	if err != nil || seen.NoPod == nil || seen.Pod != nil || !slices.Equal(seen.Host.Targets, []string{"connection refused"}) || seen.Host.Silent == "" {
		t.Errorf("%+v, %v", seen, err)
	}
	if _, err := protocol.Call[service.Seen](t.Context(), s, protocol.Request{Op: protocol.OpService}); err == nil || !strings.Contains(err.Error(), "names no Service") {
		t.Errorf("without a Service: %v", err)
	}
}
