// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// at returns a path for the calls that take no directory. Only its last element can be a link.
func at(dir *os.File, name string) string { return reopen(dir) + "/" + name }

// reopen returns a path of an open file.
func reopen(f *os.File) string { return fmt.Sprintf("/proc/self/fd/%d", f.Fd()) }

// openAt opens an entry of a directory, unless it is a link. It does not wait for a FIFO.
func openAt(dir *os.File, name string, flags int) (*os.File, error) {
	fd, err := unix.Openat(int(dir.Fd()), name, flags|unix.O_NOFOLLOW|unix.O_CLOEXEC|unix.O_NONBLOCK, 0o600)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// extendedSize is XATTR_SIZE_MAX and XATTR_LIST_MAX.
const extendedSize = 64 << 10

func extendedNames(path string, buffer []byte) ([]string, error) {
	n, err := unix.Llistxattr(path, buffer[:extendedSize])
	if errors.Is(err, unix.ENOTSUP) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return strings.FieldsFunc(string(buffer[:n]), func(r rune) bool { return r == 0 }), nil
}

// readAttributes completes the result of a stat call.
func readAttributes(path string, st *unix.Stat_t, buffer []byte) (Attributes, error) {
	a := Attributes{Mode: st.Mode, UID: st.Uid, GID: st.Gid, Device: st.Rdev, Modified: st.Mtim.Nano()}
	names, err := extendedNames(path, buffer)
	for _, name := range names {
		n, err := unix.Lgetxattr(path, name, buffer[:extendedSize])
		if err != nil {
			return a, err
		}
		if a.Extended == nil {
			a.Extended = map[string][]byte{}
		}
		a.Extended[name] = append([]byte{}, buffer[:n]...)
	}
	return a, err
}

// write sets the attributes of a file. A change of its owner clears the setuid bit and the capabilities, so it is the first.
func (a Attributes) write(path string, buffer []byte) error {
	if err := unix.Lchown(path, int(a.UID), int(a.GID)); err != nil {
		return fmt.Errorf("set the owner: %w", err)
	}
	present, err := extendedNames(path, buffer)
	if err != nil {
		return fmt.Errorf("list the extended attributes: %w", err)
	}
	for _, name := range present {
		if _, wanted := a.Extended[name]; wanted || name == "security.selinux" { // which cannot be removed
			continue
		}
		if err := unix.Lremovexattr(path, name); err != nil {
			return fmt.Errorf("remove the extended attribute %s: %w", name, err)
		}
	}
	for name, value := range a.Extended {
		if err := unix.Lsetxattr(path, name, value, 0); err != nil {
			return fmt.Errorf("set the extended attribute %s: %w", name, err)
		}
	}
	if a.Mode&unix.S_IFMT != unix.S_IFLNK {
		if err := unix.Chmod(path, a.Mode&^unix.S_IFMT); err != nil {
			return fmt.Errorf("set the mode: %w", err)
		}
	}
	modified := unix.NsecToTimespec(a.Modified)
	return unix.UtimesNanoAt(unix.AT_FDCWD, path, []unix.Timespec{modified, modified}, unix.AT_SYMLINK_NOFOLLOW)
}
