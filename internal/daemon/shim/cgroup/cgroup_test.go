// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestFolders(t *testing.T) {
	v2 := &layout{unified: "/cg"}
	v1 := &layout{v1: []hierarchy{
		{"rw,freezer", "/", "/cg/freezer"},
		{"rw,cpu,cpuacct", "/", "/cg/cpu,cpuacct"},
		{"rw,memory", "/docker/node", "/cg/memory"},
	}}
	const text = "5:cpu,cpuacct:/pod/a\n4:memory:/docker/node/pod/b\n3:freezer:/pod/c\n0::/other\n"
	for _, test := range []struct {
		on         *layout
		text       string
		controller string
		want       string
		err        error
	}{
		{v2, "0::/kubepods.slice/x.scope\n", "memory", "/cg/kubepods.slice/x.scope", nil},
		{v2, "1:net_cls:/\n0::/x\n", "memory", "/cg/x", nil}, // a stray v1 hierarchy, as VPN software mounts
		{v2, "0::/\n", "memory", "", ErrShared},
		{v2, "0::/../x\n", "memory", "", fs.ErrNotExist}, // outside of our cgroup namespace
		{v2, "", "memory", "", fs.ErrNotExist},
		{v1, text, "freezer", "/cg/freezer/pod/c", nil},
		{v1, text, "cpuacct", "/cg/cpu,cpuacct/pod/a", nil},
		{v1, text, "memory", "/cg/memory/pod/b", nil}, // the hierarchy is seen from within a container
		{v1, text, "rdma", "", fs.ErrNotExist},
		{v1, "3:freezer:/\n4:memory:/docker/node/pod\n", "memory", "", ErrShared}, // a process that has ended
	} {
		g, err := test.on.group(test.text)
		var got string
		if err == nil {
			got, err = g.dir(test.controller)
		}
		if got != test.want || !errors.Is(err, test.err) {
			t.Errorf("%q, %s: %q, %v; want %q, %v", test.text, test.controller, got, err, test.want, test.err)
		}
	}
}

func TestHierarchies(t *testing.T) {
	const info = `33 32 0:30 / /sys/fs/cgroup/cpu rw,relatime - cgroup cgroup rw,cpu
34 32 0:31 /docker/x /sys/fs/cgroup/memory rw,relatime shared:5 master:2 - cgroup cgroup rw,memory
42 32 0:39 / /sys/fs/cgroup/unified rw,relatime - cgroup2 cgroup2 rw
50 32 0:40 / /mnt/with\040-\040space rw,relatime - ext4 /dev/sda1 rw
`
	want := []hierarchy{{"rw,cpu", "/", "/sys/fs/cgroup/cpu"}, {"rw,memory", "/docker/x", "/sys/fs/cgroup/memory"}}
	if got, err := hierarchies(strings.NewReader(info)); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

func TestPageSizes(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"hugepages-64kB", "hugepages-2048kB", "hugepages-1048576kB", "other"} {
		if err := os.Mkdir(dir+"/"+name, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	got := pageSizes(dir)
	slices.Sort(got)
	if want := []string{"1GB", "2MB", "64KB"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestPids(t *testing.T) {
	root := t.TempDir()
	write(t, root+"/c/cgroup.procs", "12\n0\n13\n") // 0: in another PID namespace
	write(t, root+"/c/init.scope/cgroup.procs", "14\n")
	write(t, root+"/c/a/b/cgroup.procs", "15\n")
	write(t, root+"/c/a/cgroup.procs", "")
	write(t, root+"/d/cgroup.procs", "99\n")
	g, err := (&layout{unified: root}).group("0::/c")
	if err != nil {
		t.Fatal(err)
	}
	pids, err := g.Pids()
	slices.Sort(pids)
	if want := []int{12, 13, 14, 15}; !slices.Equal(pids, want) || err != nil {
		t.Errorf("got %v, %v, want %v", pids, err, want)
	}
	if err := os.RemoveAll(root + "/c"); err != nil {
		t.Fatal(err)
	}
	if pids, err := g.Pids(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("of a group that is gone: %v, %v", pids, err)
	}
	if err := g.Kill(); err != nil {
		t.Errorf("kill what is gone: %v", err)
	}
}

func TestEnableControllers(t *testing.T) {
	root := t.TempDir()
	write(t, root+"/cgroup.controllers", "cpu io memory\n")
	write(t, root+"/cgroup.subtree_control", "cpu io memory\n")
	write(t, root+"/pods/cgroup.subtree_control", "cpu io\n")
	write(t, root+"/pods/pod/cgroup.subtree_control", "io cpu\n")
	write(t, root+"/pods/pod/c/cgroup.controllers", "cpu io\n")
	write(t, root+"/pods/pod/c/cgroup.subtree_control", "")
	g, err := (&layout{unified: root}).group("0::/pods/pod/c")
	if err != nil {
		t.Fatal(err)
	}
	if err := g.EnableControllers(); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"/cgroup.subtree_control":            "cpu io memory\n",
		"/pods/cgroup.subtree_control":       "+memory",
		"/pods/pod/cgroup.subtree_control":   "+memory",
		"/pods/pod/c/cgroup.subtree_control": "",
	} {
		got, err := os.ReadFile(root + name)
		if len(want) == len("+memory") && len(got) > len(want) {
			got = got[:len(want)] // the kernel's file takes a command, this one is written over
		}
		if string(got) != want || err != nil {
			t.Errorf("%s: %q, %v, want %q", name, got, err, want)
		}
	}
}
