// SPDX-License-Identifier: Apache-2.0

package node

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// The shares of a disk that stay free. By default the kubelet evicts pods below 15%.
const (
	systemPercent = 20
	otherPercent  = 5
	// prunePercent is what the controller may use of that, as a prune writes before it deletes.
	prunePercent = 1
)

func device(path string) (uint64, bool) {
	var st unix.Stat_t
	err := unix.Stat(path, &st)
	return st.Dev, err == nil
}

func sameDisk(a, b string) bool {
	first, known := device(a)
	second, _ := device(b)
	return known && first == second
}

// room returns how many bytes may be written to a directory.
func (s *Service) room(dir string) int64 { return s.roomWith(dir, 0) }

func (s *Service) roomWith(dir string, morePercent uint64) int64 {
	percent := otherPercent - morePercent
	if slices.ContainsFunc(s.System, func(system string) bool { return sameDisk(system, dir) }) {
		percent = systemPercent - morePercent
	}
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil || fs.Ffree < fs.Files/100*percent {
		return 0
	}
	return max(int64(fs.Bavail)-int64(fs.Blocks/100*percent), 0) * fs.Bsize
}

// reserver returns a function that refuses bytes for which a directory has no room. It is for one writer.
func (s *Service) reserver(dir string, morePercent uint64) func(bytes int64) error {
	const unchecked = 4 << 20
	var left int64
	return func(bytes int64) error {
		if left < bytes {
			room := s.roomWith(dir, morePercent)
			if room < bytes {
				return fmt.Errorf("%s has no room for %s more: %s can be spared without a risk for the node's pods", dir, atomicfile.Size(bytes), atomicfile.Size(room))
			}
			left = min(room, max(bytes, unchecked))
		}
		left -= bytes
		return nil
	}
}
