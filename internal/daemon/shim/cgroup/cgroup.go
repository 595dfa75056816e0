// SPDX-License-Identifier: Apache-2.0

// Package cgroup reads the cgroup of a container and signals the processes in it,
// on cgroup v2 and v1.
//
// It reads the files itself, because a shim does so often and should use little
// memory. The OCI runtime creates cgroups and sets their limits.
package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// ErrShared reports a process without a cgroup of its own, or a signal to a group
// that contains this process.
var ErrShared = errors.New("not a cgroup of its own")

// Group is the cgroup of a container. Groups can be compared.
type Group struct {
	on   *layout
	text string // of /proc/PID/cgroup: on v1 each controller has a path
}

// top returns the directory that lists the processes. Parse ensures that there is
// one.
func (g Group) top() string {
	dir, _ := g.dir(processes)
	return dir
}

// pod returns the directory of the cgroup that the kubelet created for the
// container's pod (pkg/kubelet/cm/pod_container_manager_linux.go). It is empty
// for a container without a pod, and on v1, where the kernel counts for each
// group separately.
func (g Group) pod() string {
	dir := filepath.Dir(g.top())
	if g.on.unified == "" || !strings.Contains(dir, "kubepods") {
		return ""
	}
	return dir
}

// processes is the controller of v1 whose hierarchy lists a container's
// processes. Signals need the freezer, and all runtimes use it.
const processes = "freezer"

// Of returns the cgroup of a process. For a container that is its first process
// before it starts: later it may move to a group below.
//
// The error is fs.ErrNotExist if the process does not exist, and ErrShared if it
// is in the root group, where the kernel shows processes that have ended on v1.
func Of(pid int) (Group, error) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	if err != nil {
		return Group{}, fmt.Errorf("find the cgroup of process %d: %w", pid, err)
	}
	g, err := Parse(string(text))
	if err != nil {
		return Group{}, fmt.Errorf("find the cgroup of process %d: %w", pid, err)
	}
	return g, nil
}

// String returns a text for Parse.
func (g Group) String() string { return g.text }

// Parse returns the Group of a text that String returned, or of a
// /proc/PID/cgroup.
func Parse(s string) (Group, error) {
	on, err := thisHost()
	if err != nil {
		return Group{}, err
	}
	return on.group(s)
}

func (h *layout) group(text string) (Group, error) {
	g := Group{h, strings.TrimSpace(text)}
	dir, err := g.dir(processes)
	if err == nil && h.isRoot(dir) {
		err = ErrShared
	}
	if err != nil {
		return Group{}, err
	}
	return g, nil
}

func (h *layout) isRoot(dir string) bool {
	for _, m := range h.v1 {
		if m.dir == dir {
			return true
		}
	}
	return dir == h.unified
}

// dir returns the group's directory for a controller. On v2 all controllers share
// one.
func (g Group) dir(controller string) (string, error) {
	for line := range strings.Lines(g.text) {
		_, line, _ = strings.Cut(strings.TrimSuffix(line, "\n"), ":")
		controllers, path, _ := strings.Cut(line, ":")
		if g.on.unified != "" {
			if controllers == "" {
				return hierarchy{root: "/", dir: g.on.unified}.below(path)
			}
		} else if contains(controllers, controller) {
			for _, m := range g.on.v1 {
				if contains(m.controllers, controller) {
					return m.below(path)
				}
			}
		}
	}
	return "", fmt.Errorf("cgroup for %s: %w", controller, fs.ErrNotExist)
}

// below returns the directory of a group. The path of a process outside this
// process's cgroup namespace begins with /.. (cgroup_namespaces(7)).
func (m hierarchy) below(path string) (string, error) {
	rel, ok := strings.CutPrefix(path, strings.TrimSuffix(m.root, "/"))
	if !ok || strings.HasPrefix(rel, "/..") {
		return "", fmt.Errorf("cgroup %s is not below %s: %w", path, m.dir, fs.ErrNotExist)
	}
	return filepath.Join(m.dir, rel), nil
}

// contains reports whether a comma-separated list has a name.
func contains(list, name string) bool {
	for n := range strings.SplitSeq(list, ",") {
		if n == name {
			return true
		}
	}
	return false
}

// Pids lists the processes in the group and in those below it. The error is
// fs.ErrNotExist if the group was removed.
func (g Group) Pids() ([]int, error) {
	var pids []int
	var text []byte
	err := each(g.top(), func(dir string) (err error) {
		text, err = readFile(unix.AT_FDCWD, dir+"/cgroup.procs", text)
		// A threaded group: its processes are listed in a group above.
		if err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
			return &fs.PathError{Op: "list processes of", Path: dir, Err: err}
		}
		for line := range strings.Lines(string(text)) {
			// 0 stands for a process outside this PID namespace. A signal to 0
			// would reach this process and its group.
			if pid, _ := strconv.Atoi(strings.TrimSpace(line)); pid > 0 {
				pids = append(pids, pid)
			}
		}
		return nil
	})
	return pids, err
}

// each calls do with the directory of a group and those of the groups below.
func each(dir string, do func(dir string) error) error {
	var s unix.Stat_t
	if err := unix.Stat(dir, &s); err != nil {
		return &fs.PathError{Op: "read", Path: dir, Err: err}
	}
	if err := do(dir); err != nil {
		return err
	}
	// A cgroup's directory has one link for each directory in it, and two of its
	// own. This avoids reading its hundred entries, because few containers have
	// groups below theirs.
	if s.Nlink == 2 {
		return nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() {
			if err := each(dir+"/"+e.Name(), do); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}
