// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"errors"
	"io/fs"
	"slices"

	"golang.org/x/sys/unix"
)

// readFile reads a file into buf. It uses plain system calls: files of cgroups
// can be polled, so os.Open would add each to the Go runtime's poller while it is
// open.
func readFile(dir int, name string, buf []byte) ([]byte, error) {
	fd, err := unix.Openat(dir, name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return buf[:0], err
	}
	defer unix.Close(fd)
	buf = slices.Grow(buf[:0], 4096)
	for {
		n, err := unix.Read(fd, buf[len(buf):cap(buf)])
		switch {
		case err == unix.EINTR:
			continue
		case err == unix.ENODEV: // the group was removed after the file was opened
			return buf[:0], unix.ENOENT
		case err != nil:
			return buf[:0], err
		case n == 0:
			return buf, nil
		}
		buf = slices.Grow(buf[:len(buf)+n], 512)
	}
}

// writeFile sets a value. It does not create the file: if it is missing, the
// kernel does not support it.
func writeFile(name, value string) error {
	fd, err := unix.Open(name, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err == nil {
		_, err = unix.Write(fd, []byte(value))
		err = errors.Join(err, unix.Close(fd))
	}
	if err != nil {
		return &fs.PathError{Op: "write " + value + " to", Path: name, Err: err}
	}
	return nil
}
