// SPDX-License-Identifier: Apache-2.0

package workerpool

import (
	"encoding/json"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/inventory"
)

// The sample is never written again.
func TestFrozenSampleOpens(t *testing.T) {
	text, err := os.ReadFile("testdata/v1.json")
	if err != nil {
		t.Fatal(err)
	}
	at := time.Date(2027, 1, 3, 12, 0, 0, 0, time.UTC)
	machine := Machine{Name: "i-1", Addresses: []netip.Addr{netip.MustParseAddr("10.0.8.5")}, HostKey: "ssh-ed25519 AAAA", ProviderID: "cloud://1"}
	want := Records{Version: "7", Paused: "a drill", Revision: RevisionID{"ab", at}, Pools: map[string]Record{"batch": {
		Size: 2, Limits: [2]int{1, 5}, External: true, Problem: "a problem", Strays: "i-2", Departures: 4, Outage: at, Replaced: at, Failures: 1,
		Members: []Member{{Name: "batch-k3x9q2ab", Phase: Deleting, Since: at, Machine: machine, Silent: at, Revoked: true, Problem: "another"}},
	}}}
	for range 2 {
		got, err := Decode(text)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, %v", got, err)
		}
		if text, err = got.Encode(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Decode([]byte(`{"data": {"format": "muster/pools/v2"}}`)); err == nil {
		t.Error("a newer format is accepted")
	}
}

func TestRecordsOfFullPoolsFit(t *testing.T) {
	long := func(n int) string { return strings.Repeat("x", n) }
	now := time.Now().UTC().Truncate(time.Second)
	addresses := []netip.Addr{netip.MustParseAddr("192.168.100.200"), netip.MustParseAddr("2001:db8:1111:2222:3333:4444:5555:6666")}
	m := Member{Name: long(49), Phase: Deleting, Since: now, Silent: now, Problem: long(243), Machine: Machine{long(63), addresses, long(160), long(200)}}
	text, err := json.Marshal(Record{Members: slices.Repeat([]Member{m}, 1000)})
	if err != nil || len(text) > 1<<20 {
		t.Errorf("%d bytes, %v", len(text), err)
	}
}

func TestForgedRecordsAreNoHosts(t *testing.T) {
	server := inventory.Host{Name: "batch-00000000", Address: netip.MustParseAddr("10.0.8.1")}
	inv := inventory.Inventory{Hosts: []inventory.Host{server}, Pools: []inventory.Pool{{Name: "batch", Subnets: []netip.Prefix{netip.MustParsePrefix("10.0.8.0/24")}}}}
	for _, c := range []struct {
		name, address string
		hosts         int
	}{
		{"batch-k3x9q2ab", "10.0.8.5", 2},
		{"batch-k3x9q2ab", "10.0.9.5", 1},
		{"batch-k3x9q2ab", "10.0.8.1", 1},
		{server.Name, "10.0.8.5", 1},
		{"../batch-k3x9q2ab", "10.0.8.5", 1},
	} {
		m := Member{Name: c.name, Phase: Ready, Machine: Machine{Addresses: []netip.Addr{netip.MustParseAddr(c.address)}}}
		got, err := Records{Pools: map[string]Record{"batch": {Members: []Member{m}}}}.Extend(inv, Member.Settled)
		if len(got.Hosts) != c.hosts || (err == nil) != (c.hosts == 2) {
			t.Errorf("%+v: %d hosts, %v", c, len(got.Hosts), err)
		}
	}
}

func TestInvalidRecordsAreNotRead(t *testing.T) {
	decode := func(change func(*Record, *Member)) error {
		r := Record{Members: []Member{{Name: "batch-k3x9q2ab", Phase: Deleting, Machine: Machine{Name: "batch-k3x9q2ab"}}}}
		change(&r, &r.Members[0])
		text, err := Records{Pools: map[string]Record{"batch": r}}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		_, err = Decode(text)
		return err
	}
	if err := decode(func(*Record, *Member) {}); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*Record, *Member){
		"an option as the name":         func(_ *Record, m *Member) { m.Name = "--all" },
		"a path as the name":            func(_ *Record, m *Member) { m.Name = "../batch-k3x9q2ab" },
		"a member of another pool":      func(_ *Record, m *Member) { m.Name = "metal-k3x9q2ab" },
		"a pattern as the machine":      func(_ *Record, m *Member) { m.Machine.Name = "*" },
		"an unknown phase":              func(_ *Record, m *Member) { m.Phase = "" },
		"two lines as providerID":       func(_ *Record, m *Member) { m.Machine.ProviderID = "a\nb" },
		"the same member twice":         func(r *Record, m *Member) { r.Members = append(r.Members, *m) },
		"a negative number of failures": func(r *Record, _ *Member) { r.Failures = -1 },
	} {
		if err := decode(change); err == nil || !strings.Contains(err.Error(), "edit configmap muster-pools") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
