// SPDX-License-Identifier: Apache-2.0

package rootfs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// loopDevice creates a block device for a file. The kernel removes it when it is
// neither open nor mounted.
func loopDevice(file string, o options) (*os.File, error) {
	mode, info := os.O_RDWR, unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}
	if o.flags&unix.MS_RDONLY != 0 {
		mode, info.Flags = os.O_RDONLY, info.Flags|unix.LO_FLAGS_READ_ONLY
	}
	if o.direct {
		info.Flags |= unix.LO_FLAGS_DIRECT_IO
	}
	copy(info.File_name[:len(info.File_name)-1], file)
	backing, err := os.OpenFile(file, mode, 0)
	if err != nil {
		return nil, err
	}
	defer backing.Close()
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	config := unix.LoopConfig{Fd: uint32(backing.Fd()), Info: info}
	for range 100 {
		n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, fmt.Errorf("find a free loop device: %w", err)
		}
		device, err := os.OpenFile("/dev/loop"+strconv.Itoa(n), mode, 0)
		if err != nil {
			return nil, err
		}
		if err = unix.IoctlLoopConfigure(int(device.Fd()), &config); err == nil {
			return device, nil
		}
		device.Close()
		if !errors.Is(err, unix.EBUSY) { // another process has taken it meanwhile
			return nil, fmt.Errorf("make %s of %s: %w", device.Name(), file, err)
		}
	}
	return nil, errors.New("no free loop device: other processes kept taking the one that was free")
}

// mountFUSE mounts a file system with its own program, as in mount.fuse3(8).
func mountFUSE(helper, kind, source, target string, options []string) error {
	args := []string{source, target, "-t", kind}
	for _, o := range options {
		args = append(args, "-o", o)
	}
	cmd := exec.Command("mount."+helper, args...)
	// The program that serves the file system continues, and may keep the output
	// open.
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return fmt.Errorf("%s: %w: %s", cmd, err, out)
	}
	return nil
}
