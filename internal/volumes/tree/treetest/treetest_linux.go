// SPDX-License-Identifier: Apache-2.0

// Package treetest compares directories.
package treetest

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Describe returns the attributes and the checksum of each path in a directory. Times are cut to microseconds.
func Describe(t testing.TB, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	first := map[uint64]string{} // by inode
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err == nil {
			err = unix.Lstat(path, &st)
		}
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(path, dir)
		if _, known := first[st.Ino]; !known {
			first[st.Ino] = name
		}
		target, _ := os.Readlink(path) // most are no links
		all[name] = fmt.Sprintf("mode %o owner %d:%d time %d same as %q user.a %q label %q target %q",
			st.Mode, st.Uid, st.Gid, st.Mtim.Nano()/1000, first[st.Ino], attribute(path, "user.a"), attribute(path, "security.selinux"), target)
		if st.Mode&unix.S_IFMT != unix.S_IFREG {
			return nil
		}
		sum, err := checksum(path)
		all[name] += fmt.Sprintf(" size %d content %.6x", st.Size, sum)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func attribute(path, name string) []byte {
	value := make([]byte, 1024)
	n, _ := unix.Lgetxattr(path, name, value) // most files have none
	return value[:max(n, 0)]
}

func checksum(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return sum.Sum(nil), err
}

// Diff returns a line for each path in which two directories differ.
func Diff(t testing.TB, want, got string) string {
	t.Helper()
	a, b := Describe(t, want), Describe(t, got)
	both := maps.Clone(a)
	maps.Copy(both, b)
	var diff strings.Builder
	for _, name := range slices.Sorted(maps.Keys(both)) {
		if a[name] != b[name] {
			fmt.Fprintf(&diff, "%q:\n  want %s\n  got  %s\n", name, a[name], b[name])
		}
	}
	return diff.String()
}
