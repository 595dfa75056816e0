// SPDX-License-Identifier: Apache-2.0

package rootfs

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// options are the parsed options of a mount.
type options struct {
	flags       uintptr
	propagation uintptr  // for a separate system call
	data        []string // for the file system
	loop        bool     // the source is a file with a file system
	direct      bool     // the loop device bypasses the page cache
	uids, gids  string   // 0:65536:65536: in the mount, on disk, number of IDs
}

// mapped reports whether files have other owners in the mount than on disk. As
// with containerd, that requires both maps.
func (o options) mapped() bool { return o.uids != "" && o.gids != "" }

// flags are the options of mount(8) that are not passed to the file system.
var flags = []struct {
	name  string
	flag  uintptr
	clear bool
}{
	{"async", unix.MS_SYNCHRONOUS, true},
	{"atime", unix.MS_NOATIME, true},
	{"bind", unix.MS_BIND, false},
	{"defaults", 0, false},
	{"dev", unix.MS_NODEV, true},
	{"diratime", unix.MS_NODIRATIME, true},
	{"dirsync", unix.MS_DIRSYNC, false},
	{"exec", unix.MS_NOEXEC, true},
	{"iversion", unix.MS_I_VERSION, false},
	{"lazytime", unix.MS_LAZYTIME, false},
	{"loud", unix.MS_SILENT, true},
	{"mand", unix.MS_MANDLOCK, false},
	{"noatime", unix.MS_NOATIME, false},
	{"nodev", unix.MS_NODEV, false},
	{"nodiratime", unix.MS_NODIRATIME, false},
	{"noexec", unix.MS_NOEXEC, false},
	{"noiversion", unix.MS_I_VERSION, true},
	{"nolazytime", unix.MS_LAZYTIME, true},
	{"nomand", unix.MS_MANDLOCK, true},
	{"norelatime", unix.MS_RELATIME, true},
	{"nostrictatime", unix.MS_STRICTATIME, true},
	{"nosuid", unix.MS_NOSUID, false},
	{"nosymfollow", unix.MS_NOSYMFOLLOW, false},
	{"rbind", unix.MS_BIND | unix.MS_REC, false},
	{"relatime", unix.MS_RELATIME, false},
	{"remount", unix.MS_REMOUNT, false},
	{"ro", unix.MS_RDONLY, false},
	{"rw", unix.MS_RDONLY, true},
	{"silent", unix.MS_SILENT, false},
	{"strictatime", unix.MS_STRICTATIME, false},
	{"suid", unix.MS_NOSUID, true},
	{"symfollow", unix.MS_NOSYMFOLLOW, true},
	{"sync", unix.MS_SYNCHRONOUS, false},
}

var propagations = []struct {
	name string
	flag uintptr
}{
	{"private", unix.MS_PRIVATE},
	{"rprivate", unix.MS_PRIVATE | unix.MS_REC},
	{"rshared", unix.MS_SHARED | unix.MS_REC},
	{"rslave", unix.MS_SLAVE | unix.MS_REC},
	{"runbindable", unix.MS_UNBINDABLE | unix.MS_REC},
	{"shared", unix.MS_SHARED},
	{"slave", unix.MS_SLAVE},
	{"unbindable", unix.MS_UNBINDABLE},
}

func parse(list []string) (options, error) {
	var o options
	for _, option := range list {
		key, value, _ := strings.Cut(option, "=")
		switch {
		case strings.HasPrefix(option, "X-containerd."):
			return o, fmt.Errorf("option %s is for containerd's mount manager, which did not handle it", option)
		case o.setFlag(option):
		case option == "loop":
			o.loop = true
		case key == "uidmap":
			o.uids = value
		case key == "gidmap":
			o.gids = value
		default:
			o.data = append(o.data, option)
		}
	}
	if i := slices.Index(o.data, "direct-io"); i >= 0 && o.loop {
		o.direct, o.data = true, slices.Delete(o.data, i, i+1)
	}
	return o, nil
}

func (o *options) setFlag(name string) bool {
	for _, f := range flags {
		switch {
		case f.name != name:
		case f.clear:
			o.flags &^= f.flag
			return true
		default:
			o.flags |= f.flag
			return true
		}
	}
	for _, p := range propagations {
		if p.name == name {
			o.propagation = p.flag
			return true
		}
	}
	return false
}
