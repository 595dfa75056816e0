// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/muster-project/muster/templates"
)

// Paths are the directories whose file systems an install depends on.
var Paths = []string{
	"/opt", "/etc", "/run", "/var/lib", "/var/log", templates.EtcdDataDir, templates.KubeletDir, ContainerdDir,
}

// ContainerdDir is where containerd keeps images and containers.
const ContainerdDir = "/var/lib/containerd"

// Disk is the file system that holds a path, or will hold it once it is created.
type Disk struct {
	TotalMiB, FreeMiB int
	// Inodes is the maximum number of files; 0 if there is no limit.
	Inodes, FreeInodes int
	ReadOnly, NoExec   bool
	// Link is the first symbolic link on the path, with its target; empty if
	// there is none.
	Link string
	// Source is the directory of the inventory's dataDirs that is mounted on the path; empty if there is none.
	Source string `json:",omitempty"`
}

// Flags of statfs(2) (include/linux/statfs.h).
const (
	readOnly = 0x0001
	noExec   = 0x0008
)

func (g gatherer) disks() {
	for _, p := range Paths {
		st, err := g.statfs(p)
		if err != nil {
			g.facts.Problems = append(g.facts.Problems, p+": "+err.Error())
			continue
		}
		block := uint64(st.Bsize)
		g.facts.Disks[p] = Disk{
			TotalMiB: int(st.Blocks * block >> 20), FreeMiB: int(st.Bavail * block >> 20),
			Inodes: int(st.Files), FreeInodes: int(st.Ffree),
			ReadOnly: st.Flags&readOnly != 0, NoExec: st.Flags&noExec != 0,
			Link: g.link(p), Source: g.source(p),
		}
	}
}

// statfs describes the file system of a path, or of its nearest parent that
// exists.
func (g gatherer) statfs(path string) (syscall.Statfs_t, error) {
	for {
		var st syscall.Statfs_t
		err := syscall.Statfs(g.host.Path(path), &st)
		if !errors.Is(err, fs.ErrNotExist) || path == "/" {
			return st, err
		}
		path = filepath.Dir(path)
	}
}

// link returns the first symbolic link on the path, with its target.
func (g gatherer) link(path string) string {
	at := ""
	for name := range strings.SplitSeq(strings.TrimPrefix(path, "/"), "/") {
		at += "/" + name
		if target, err := os.Readlink(g.host.Path(at)); err == nil {
			return at + " -> " + target
		}
	}
	return ""
}

// source returns what a unit of muster's mounts on a path. An administrator's unit may have the same name.
func (g gatherer) source(path string) string {
	unit := g.read(templates.UnitDir + "/" + templates.BindMount{Where: path}.Unit())
	if what := assigned(unit, "What"); what == assigned(unit, "AssertPathIsDirectory") {
		return what
	}
	return ""
}
