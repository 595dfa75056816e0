// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"fmt"
	"syscall"
)

// Space is that of a file system, in bytes.
type Space struct{ Free, Total int64 }

// SpaceOf returns the space of a directory's file system.
func SpaceOf(dir string) (Space, error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return Space{}, fmt.Errorf("read the free space in %s: %w", dir, err)
	}
	return Space{Free: int64(st.Bavail) * int64(st.Bsize), Total: int64(st.Blocks) * int64(st.Bsize)}, nil
}

const (
	// freePercent is the share of a node's disk that has to stay free: below 15% the kubelet evicts pods by
	// default (imagefs.available).
	freePercent = 20
	// negligiblePercent is the share of a disk whose deletion would not help a node that is short of space.
	negligiblePercent = 1
)

// Spare returns how many of the free bytes backups may take without a risk for the node's pods.
func (s Space) Spare() int64 {
	return max(s.Free-s.Total/100*freePercent, min(s.Free/2, s.Total/100*negligiblePercent))
}
