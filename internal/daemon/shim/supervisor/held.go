// SPDX-License-Identifier: Apache-2.0

package supervisor

import (
	"strings"

	"golang.org/x/sys/unix"
)

// Open files are held so that pipes neither break nor lose data while there is no
// worker. They are plain descriptors: as os.File they would be in the poller of
// this process, and wake it up whenever a container writes.

// hold keeps files open under their names.
func (s *Supervisor) hold(names []string, fds []int) {
	for i, fd := range fds {
		if i >= len(names) {
			closeAll(fds[i:])
			return
		}
		s.drop(names[i])
		s.held[names[i]] = fd
	}
}

// release closes files by their names; a name that ends in a slash stands for all
// names with that prefix.
func (s *Supervisor) release(names []string) {
	for _, name := range names {
		if !strings.HasSuffix(name, "/") {
			s.drop(name)
			continue
		}
		for held := range s.held {
			if strings.HasPrefix(held, name) {
				s.drop(held)
			}
		}
	}
}

func (s *Supervisor) drop(name string) {
	if fd, ok := s.held[name]; ok {
		unix.Close(fd) //nolint:errcheck // this process did not write to it
		delete(s.held, name)
	}
}

func closeAll(fds []int) {
	for _, fd := range fds {
		unix.Close(fd) //nolint:errcheck // as in drop
	}
}

// duplicate returns duplicates of descriptors. It omits those that cannot be
// duplicated.
func duplicate(fds []int) []int {
	var all []int
	for _, fd := range fds {
		if d, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0); err == nil {
			all = append(all, d)
		}
	}
	return all
}
