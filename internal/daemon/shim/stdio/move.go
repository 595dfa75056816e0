// SPDX-License-Identifier: Apache-2.0

package stdio

import (
	"errors"
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxSplice is the maximum for one splice: the capacity of a busy pipe with pages
// of 4 KiB.
const maxSplice = busyPages * 4 << 10

// move copies from one file to another until the end of the input, until one of
// them is closed, or until the deadline of from. It returns the number of bytes,
// and an error unless it reached the end of the input. sizes may be nil.
//
// Data that a regular file cannot store is dropped: a container must not end
// because the disk with its log is full.
func move(to, from *os.File, sizes *sizer) (moved int64, err error) {
	in, err := from.SyscallConn()
	if err != nil {
		return 0, err
	}
	out, err := to.SyscallConn()
	if err != nil {
		return 0, err
	}
	appends := isRegular(to)
	for {
		n, full, err := splice(out, in, appends)
		moved += n
		if sizes != nil {
			sizes.count(n)
			sizes.gather(n)
		}
		switch {
		case errors.Is(err, unix.EINVAL):
			// One of them does not support splice, such as some devices.
			n, err := io.Copy(lossy{to}, onlyReader{from})
			return moved + n, err
		case appends && cannotTake(err):
			n, err := discard(in)
			if moved += n; err != nil {
				return moved, err
			}
		case err != nil || n == 0 && !full:
			return moved, err
		case full:
			if err := waitWritable(out, in); err != nil {
				return moved, err
			}
		}
	}
}

// drain is move for an output. When the other side of a terminal is closed, Linux can return EIO while
// data is still on its way from the flip buffer. The next read gets that data, so only two in a row are the end.
func drain(to, from *os.File, sizes *sizer) (moved int64, err error) {
	moved, err = move(to, from, sizes)
	for n := int64(1); n > 0 && errors.Is(err, unix.EIO); moved += n {
		n, err = move(to, from, sizes)
	}
	return moved, err
}

// cannotTake reports whether a disk refused data.
func cannotTake(err error) bool {
	for _, e := range []unix.Errno{unix.ENOSPC, unix.EDQUOT, unix.EFBIG, unix.EROFS, unix.EIO} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// discard drops the current content of a pipe.
func discard(in syscall.RawConn) (n int64, err error) {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return 0, err
	}
	defer null.Close()
	controlErr := in.Control(func(from uintptr) { n, err = spliceOnce(int(null.Fd()), int(from), false) })
	if errors.Is(err, unix.EAGAIN) {
		err = nil
	}
	return n, errors.Join(controlErr, err)
}

// lossy is a file that drops data which its disk refuses.
type lossy struct{ *os.File }

func (l lossy) Write(p []byte) (int, error) {
	n, err := l.File.Write(p)
	if cannotTake(err) {
		return len(p), nil
	}
	return n, err
}

// ReadFrom hides the file's own method, which would stop at the first error.
func (l lossy) ReadFrom(r io.Reader) (int64, error) {
	return io.Copy(struct{ io.Writer }{l}, r)
}

// onlyReader hides the file's own methods for copying, some of which read ahead.
type onlyReader struct{ io.Reader }

func isRegular(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular()
}

// splice waits for input and moves some of it. full reports that the output has
// no room. Otherwise n is 0 only at the end of the input.
func splice(out, in syscall.RawConn, appends bool) (n int64, full bool, err error) {
	waitErr := in.Read(func(from uintptr) bool {
		controlErr := out.Control(func(to uintptr) {
			n, err = spliceOnce(int(to), int(from), appends)
			full = errors.Is(err, unix.EAGAIN) && readable(int(from))
		})
		if controlErr != nil {
			err = controlErr
			return true
		}
		return full || !errors.Is(err, unix.EAGAIN)
	})
	if full {
		return 0, true, nil
	}
	return n, false, errors.Join(err, waitErr)
}

func spliceOnce(to, from int, appends bool) (int64, error) {
	var offset *int64
	if appends {
		var stat unix.Stat_t
		if err := unix.Fstat(to, &stat); err != nil {
			return 0, err
		}
		offset = &stat.Size
	}
	for {
		n, err := unix.Splice(from, nil, to, offset, maxSplice, unix.SPLICE_F_NONBLOCK|unix.SPLICE_F_MOVE)
		if !errors.Is(err, unix.EINTR) {
			return max(n, 0), err
		}
	}
}

func readable(fd int) bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return err == nil && n > 0
}

// waitWritable waits until the output has room.
func waitWritable(out, in syscall.RawConn) error {
	var controlErr error
	err := out.Write(func(to uintptr) bool {
		writable := false
		controlErr = in.Control(func(uintptr) {
			n, err := unix.Poll([]unix.PollFd{{Fd: int32(to), Events: unix.POLLOUT}}, 0)
			writable = err != nil || n > 0
		})
		return writable || controlErr != nil
	})
	return errors.Join(err, controlErr)
}
