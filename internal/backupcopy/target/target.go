// SPDX-License-Identifier: Apache-2.0

// Package target stores copies of backups in a directory, on another host by SFTP, and in
// a bucket of an S3-compatible server. All are a backup.Store with the same behaviour.
package target

import (
	"context"
	"fmt"
	"syscall"

	"github.com/muster-project/muster/backup"
)

// Use connects to a target and calls do with it.
func Use(ctx context.Context, t backup.Target, do func(backup.Store) error) error {
	var err error
	switch {
	case t.SFTP != nil:
		err = useSFTP(ctx, *t.SFTP, do)
	case t.S3 != nil:
		var s bucket
		if s, err = openBucket(*t.S3); err == nil {
			err = do(s)
		}
	default:
		err = do(backup.Directory(t.Directory))
	}
	if err != nil {
		return fmt.Errorf("target %s: %w", t.Name, err)
	}
	return nil
}

// OtherDisk returns an error if a target is on the disk of the backups themselves, as the
// directory of a share is that is not mounted.
func OtherDisk(backups string, t backup.Target) error {
	if t.Directory == "" || t.SameDisk {
		return nil
	}
	var device [2]uint64
	for i, dir := range []string{backups, t.Directory} {
		var info syscall.Stat_t
		if err := syscall.Stat(dir, &info); err != nil {
			return fmt.Errorf("target %s: read %s: %w", t.Name, dir, err)
		}
		device[i] = uint64(info.Dev)
	}
	if device[0] == device[1] {
		return fmt.Errorf("target %s: %s is on the same disk as the backups, and would be lost with them: mount a network file system or another disk there", t.Name, t.Directory)
	}
	return nil
}
