// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// sharedTypes are the file systems that other machines can mount at the same time, by their
// numbers in statfs(2). GlusterFS, virtiofs, sshfs and mounts of S3 all have that of FUSE.
var sharedTypes = map[uint32]string{
	unix.NFS_SUPER_MAGIC: "NFS", unix.CIFS_SUPER_MAGIC: "SMB", unix.SMB2_SUPER_MAGIC: "SMB", unix.CEPH_SUPER_MAGIC: "CephFS",
	unix.FUSE_SUPER_MAGIC: "FUSE", unix.V9FS_MAGIC: "9p", unix.OCFS2_SUPER_MAGIC: "OCFS2", unix.HOSTFS_SUPER_MAGIC: "hostfs",
	unix.AFS_SUPER_MAGIC: "AFS", unix.AFS_FS_MAGIC: "AFS",
	0x01161970: "GFS2", 0x0bd00bd0: "Lustre", 0x47504653: "GPFS", 0x19830326: "BeeGFS", 0x786f4256: "vboxsf",
}

// spares reports whether dir is on a shared file system, and notes that path is left if it is. The root
// file system of a machine without a disk is its own.
func (r *remover) spares(dir *os.File, path string) (bool, error) {
	var system unix.Statfs_t
	if err := unix.Fstatfs(int(dir.Fd()), &system); err != nil {
		return false, fmt.Errorf("read the file system type of %s: %w", dir.Name(), err)
	}
	kind, shared := sharedTypes[uint32(system.Type)]
	var here, root unix.Stat_t
	if !shared || unix.Fstat(int(dir.Fd()), &here) == nil && unix.Stat("/", &root) == nil && here.Dev == root.Dev {
		return false, nil
	}
	if exists(path) && !isEmpty(path) {
		r.notes = append(r.notes, fmt.Sprintf("%s is left as it is: other machines may share its file system (%s)", path, kind))
	}
	return true, nil
}
