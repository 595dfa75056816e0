// SPDX-License-Identifier: Apache-2.0

// Package netdump reads lists of the kernel's network configuration.
package netdump

import (
	"errors"

	"github.com/vishvananda/netlink"
)

// Whole repeats a listing during which something changed: entries may be missing. After ten
// attempts it returns the last list, with netlink.ErrDumpInterrupted.
func Whole[T any](list func() ([]T, error)) (all []T, err error) {
	for range 10 {
		if all, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return all, err
}
