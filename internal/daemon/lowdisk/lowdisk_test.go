// SPDX-License-Identifier: Apache-2.0

package lowdisk

import "testing"

func TestBelow(t *testing.T) {
	const gi = 1 << 30
	for _, c := range []struct {
		free       int64
		thresholds []string
		want       bool
	}{
		{18 * gi, []string{"10%", "15%"}, false},
		{16 * gi, []string{"10%", "15%"}, true},
		{21 * gi, []string{"10%", "20Gi"}, true},
		{3 * gi, []string{"100%", "0%"}, false},
		{1 * gi, nil, true},
	} {
		if got := below(c.free, 100*gi, c.thresholds); got != c.want {
			t.Errorf("%d of 100 GiB with %q: %t", c.free/gi, c.thresholds, got)
		}
	}
	if below(0, 0, []string{"5%"}) {
		t.Error("a file system without a count of inodes has too few")
	}
}
