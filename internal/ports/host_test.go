// SPDX-License-Identifier: Apache-2.0

package ports

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/firewall"
)

func TestWithoutEqualsMergeOfTheOthers(t *testing.T) {
	var all []netip.Addr
	for _, first := range []string{"10.0.0.250", "10.0.3.0", "fd00::f1"} {
		a := netip.MustParseAddr(first)
		for i := range 150 {
			if i != 20 && i != 22 {
				all = append(all, a)
			}
			a = a.Next()
		}
	}
	merged := firewall.Merge(all)
	for _, a := range append(slices.Clone(all), netip.MustParseAddr("192.0.2.1")) {
		want := firewall.Merge(slices.DeleteFunc(slices.Clone(all), func(other netip.Addr) bool { return other == a }))
		if got := without(merged, a); !slices.Equal(got, want) {
			t.Fatalf("without %s: got %v, want %v", a, got, want)
		}
	}
}
