// SPDX-License-Identifier: Apache-2.0

package rootfs

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// mountMapped mounts source on a new directory, with mapped owners. It is
// read-only, because a program that deletes a bundle may reach it.
func mountMapped(source, dir string, o options) error {
	tree, err := cloneMapped(source, o, unix.MOUNT_ATTR_RDONLY)
	if err != nil {
		return err
	}
	defer unix.Close(tree)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if err := attach(tree, dir); err != nil {
		_ = os.Remove(dir) // it is empty
		return err
	}
	return nil
}

// remap mounts the content of target there again, with mapped owners.
func remap(target string, o options) error {
	tree, err := cloneMapped(target, o, 0)
	if err != nil {
		return err
	}
	defer unix.Close(tree)
	if err := unix.Unmount(target, unix.MNT_DETACH); err != nil {
		return err
	}
	return attach(tree, target)
}

// cloneMapped copies the mounts at and below a directory, with the owners of files
// mapped according to o (mount_setattr(2), "ID-mapped mounts").
func cloneMapped(source string, o options, attributes uint64) (tree int, err error) {
	users, err := userNamespace(o)
	if err != nil {
		return -1, fmt.Errorf("create a user namespace with %s and %s: %w", o.uids, o.gids, err)
	}
	defer users.Close()
	tree, err = unix.OpenTree(unix.AT_FDCWD, source, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE)
	if err != nil {
		return -1, fmt.Errorf("clone the mount %s: %w", source, err)
	}
	err = unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH|unix.AT_RECURSIVE, &unix.MountAttr{
		Attr_set: unix.MOUNT_ATTR_IDMAP | attributes, Propagation: unix.MS_PRIVATE, Userns_fd: uint64(users.Fd()),
	})
	if err != nil {
		unix.Close(tree)
		return -1, fmt.Errorf("map the owners of files in %s: %w", source, err)
	}
	return tree, nil
}

func attach(tree int, target string) error {
	err := unix.MoveMount(tree, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH)
	if err != nil {
		return fmt.Errorf("attach a mount to %s: %w", target, err)
	}
	return nil
}

// userNamespace creates a user namespace. The kernel does so only for a process
// with a single thread, so it starts one. That process stops as soon as it has
// executed a program (PTRACE_TRACEME in ptrace(2)), so no code of it runs.
func userNamespace(o options) (*os.File, error) {
	uids, err := parseMap(o.uids)
	if err != nil {
		return nil, err
	}
	gids, err := parseMap(o.gids)
	if err != nil {
		return nil, err
	}
	p, err := os.StartProcess("/proc/self/exe", []string{"user-namespace"}, &os.ProcAttr{Sys: &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWUSER, UidMappings: uids, GidMappings: gids, Ptrace: true, Pdeathsig: unix.SIGKILL,
	}})
	if err != nil {
		return nil, err
	}
	defer func() {
		_ = p.Kill()
		_, _ = p.Wait() // it may have been reaped already
	}()
	users, err := os.Open("/proc/" + strconv.Itoa(p.Pid) + "/ns/user")
	if err != nil {
		return nil, err
	}
	// If it had been killed, its ID might refer to another process.
	if err := p.Signal(syscall.Signal(0)); err != nil {
		users.Close()
		return nil, err
	}
	return users, nil
}

// parseMap parses 0:65536:65536,...: the first ID in the mount, the first on
// disk, and the number of IDs.
func parseMap(text string) ([]syscall.SysProcIDMap, error) {
	var all []syscall.SysProcIDMap
	for entry := range strings.SplitSeq(text, ",") {
		var numbers []int
		for n := range strings.SplitSeq(entry, ":") {
			n, err := strconv.ParseUint(n, 10, 32)
			if err != nil {
				return nil, err
			}
			numbers = append(numbers, int(n))
		}
		if len(numbers) != 3 {
			return nil, fmt.Errorf("%q is not three numbers", entry)
		}
		all = append(all, syscall.SysProcIDMap{ContainerID: numbers[0], HostID: numbers[1], Size: numbers[2]})
	}
	return all, nil
}
