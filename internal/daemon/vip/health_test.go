// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
)

func TestHealthThreshold(t *testing.T) {
	for answers, want := range map[string]string{
		"+-+--":      "++++-", // one bad answer is none
		"--+":        "--+",   // a cluster starts
		"+--+++++-":  "++-------",
		"+--++++++-": "++------++",
	} {
		var h health
		got := ""
		for _, a := range answers {
			if h.add(a == '+') {
				got += "+"
			} else {
				got += "-"
			}
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", answers, got, want)
		}
	}
}

// All API servers are overloaded, so that each is ready for four seconds and not ready for two. The
// address would move ten times a minute.
func TestHealthOfOverloadedServer(t *testing.T) {
	const second = 2 // answers
	changes := func(h *health, seconds int, ok func(second int) bool) int {
		n := 0
		for i := range seconds * second {
			before := h.ready
			if h.add(ok(i/second)) != before {
				n++
			}
		}
		return n
	}
	h := health{known: true, ready: true}
	if n := changes(&h, 300, func(at int) bool { return at%6 < 4 }); n > 6 {
		t.Errorf("the state of a slow server changed %d times", n)
	}
	if n := changes(&h, mostFall/second, func(int) bool { return false }); n != 1 {
		t.Error("a server that is down is ready")
	}
	changes(&h, 600, func(at int) bool { return at > 60 })
	if n := changes(&h, 1, func(int) bool { return false }); n != 1 {
		t.Error("after a calm time, the server is still thought to be slow")
	}
}

func TestHealthRejectsOtherCA(t *testing.T) {
	status := http.StatusOK
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" || !r.URL.Query().Has("exclude") {
			t.Errorf("GET %s", r.URL.Path)
		}
		w.WriteHeader(status)
	}))
	defer server.Close()
	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	ours := NewServers(at.Port(), server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs)
	if err := ours.Ready(t.Context(), at.Addr()); err != nil {
		t.Error(err)
	}
	if err := NewServers(at.Port(), newAuthority(t).roots).Ready(t.Context(), at.Addr()); err == nil {
		t.Error("a server of another authority is taken for one of the cluster")
	}
	status = http.StatusInternalServerError
	if err := ours.Ready(t.Context(), at.Addr()); err == nil {
		t.Error("a server that answers 500 is ready")
	}
}
