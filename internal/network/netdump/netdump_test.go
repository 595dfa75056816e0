// SPDX-License-Identifier: Apache-2.0

package netdump_test

import (
	"errors"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/muster-project/muster/internal/network/netdump"
)

func TestWhole(t *testing.T) {
	for interruptions, want := range map[int]error{0: nil, 9: nil, 10: netlink.ErrDumpInterrupted} {
		attempts := 0
		got, err := netdump.Whole(func() ([]int, error) {
			attempts++
			if attempts <= interruptions {
				return nil, netlink.ErrDumpInterrupted
			}
			return []int{attempts}, nil
		})
		if !errors.Is(err, want) || err == nil && got[0] != interruptions+1 {
			t.Errorf("%d interruptions: %v, %v", interruptions, got, err)
		}
	}
}
