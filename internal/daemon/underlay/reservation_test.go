// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"maps"
	"strings"
	"testing"
	"time"
)

func TestReservations(t *testing.T) {
	s := newServer()
	a := newAllocator(t, s, "192.0.2.1-192.0.2.3")
	s.runs("shop/web", "1", "", annotations{})
	a.pass(t, s)
	before := s.given()
	var created time.Time // the server sets none

	r := &Reservations{API: s}
	if err := r.Reserve(t.Context(), a.Network.Addresses, []string{"a", "b"}, created); err != nil {
		t.Fatal(err)
	}
	a.pass(t, s)
	if got := s.given(); len(got) != 3 || got["1"] != before["1"] {
		t.Errorf("after a pass of the allocator: %v", got)
	}
	if err := r.Release(t.Context()); err != nil || !maps.Equal(s.given(), before) {
		t.Errorf("after the test: %v, %v", s.given(), err)
	}

	err := r.Reserve(t.Context(), a.Network.Addresses, []string{"a", "b", "c"}, created)
	if err == nil || !strings.Contains(err.Error(), "needs 3 free IPv4 addresses of network.underlay.addresses, and there are 2") {
		t.Errorf("too many: %v", err)
	}

	t.Log("the control plane has lost its power before it released them")
	next := &Reservations{API: s}
	if err := next.Reserve(t.Context(), a.Network.Addresses, []string{"d"}, created.Add(time.Minute)); err == nil {
		t.Error("took an address of a test that may still run")
	}
	if err := next.Reserve(t.Context(), a.Network.Addresses, []string{"d"}, created.Add(2*LongestTest)); err != nil || len(s.given()) != 2 || s.given()["1"] == "" {
		t.Errorf("later: %v, %v", s.given(), err)
	}
}
