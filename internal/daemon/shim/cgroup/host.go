// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/system/mountinfo"
)

// mountPoint is where every distribution mounts cgroups, and every runtime
// expects them.
const mountPoint = "/sys/fs/cgroup"

// layout describes the cgroup hierarchies of a machine.
type layout struct {
	unified string // mount point of cgroup v2; empty if the controllers are on v1
	v1      []hierarchy
	pages   []string // sizes of huge pages, as in file names: 2MB

	partitions string // file with the names of block devices
}

// hierarchy is a tree of cgroup v1.
type hierarchy struct {
	controllers string // cpu,cpuacct
	root        string // the cgroup mounted at dir: not / within a container
	dir         string
}

var thisHost = sync.OnceValues(func() (*layout, error) {
	h := &layout{pages: pageSizes("/sys/kernel/mm/hugepages"), partitions: "/proc/partitions"}
	var fs unix.Statfs_t
	if err := unix.Statfs(mountPoint, &fs); err != nil {
		return nil, fmt.Errorf("find cgroups at %s: %w", mountPoint, err)
	}
	if fs.Type == unix.CGROUP2_SUPER_MAGIC {
		h.unified = mountPoint
		return h, nil
	}
	f, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return nil, fmt.Errorf("find cgroups: %w", err)
	}
	defer f.Close()
	h.v1, err = hierarchies(f)
	return h, err
})

// hierarchies returns the hierarchies of cgroup v1 in a mountinfo file.
func hierarchies(info io.Reader) (all []hierarchy, err error) {
	err = mountinfo.Read(info, func(m mountinfo.Mount) {
		if m.Type == "cgroup" {
			all = append(all, hierarchy{controllers: m.Options, root: m.Root, dir: m.Point})
		}
	})
	return all, err
}

// pageSizes returns the sizes of huge pages in the form that the kernel uses in
// the names of cgroup files (mem_fmt in mm/hugetlb_cgroup.c).
func pageSizes(dir string) []string {
	entries, _ := os.ReadDir(dir) // missing in a kernel without huge pages
	var sizes []string
	for _, e := range entries {
		kb, err := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(e.Name(), "hugepages-"), "kB"))
		switch {
		case err != nil:
		case kb >= 1<<20:
			sizes = append(sizes, strconv.Itoa(kb>>20)+"GB")
		case kb >= 1<<10:
			sizes = append(sizes, strconv.Itoa(kb>>10)+"MB")
		default:
			sizes = append(sizes, strconv.Itoa(kb)+"KB")
		}
	}
	return sizes
}
