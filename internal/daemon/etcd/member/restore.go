// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// restoredOver is in the names of directories with data from before a restore.
const restoredOver = "before-restore"

// Restore makes the local member, which must not run, the only member of a new cluster
// with the data of a snapshot. The revision continues far after that of the snapshot, and
// all before is compacted, so that clients list everything again instead of missing
// changes. The new cluster has an ID of its own: members of the old one cannot join it
// with their data (see SetAside).
//
// A snapshot that is cut off or damaged changes nothing. The old data are renamed. An
// interrupted Restore can be repeated; one that was completed starts from the snapshot
// again. It returns the changes that it has made.
func Restore(ctx context.Context, c etcd.Config, file string) ([]string, error) {
	done, err := newRunner(c, nil).restore(ctx, file)
	if err != nil {
		return nil, fmt.Errorf("restore member %s from %s: %w", c.Name, file, err)
	}
	return done, nil
}

func (r runner) restore(ctx context.Context, file string) ([]string, error) {
	dir := r.c.DataDir
	initial, err := r.c.Initial()
	if err != nil {
		return nil, err
	}
	if err := notRunning(dir); err != nil {
		return nil, err
	}
	size, err := checkSum(file)
	if err != nil {
		return nil, err
	}
	contents, err := readContents(file) // etcd ends the process on a damaged page
	if err != nil {
		return nil, err
	}
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	draft := filepath.Join(dir, "restore")
	if err := errors.Join(os.RemoveAll(draft), enoughSpace(dir, size)); err != nil {
		return nil, err
	}
	c := r.c
	c.DataDir = draft
	if err := unpack(c, file, initial.Token+"-"+rand.Text()); err != nil {
		return nil, err
	}
	r.reached("unpacked")
	if err := errors.Join(clearAlarms(draft), skipRevisions(draft, contents.Revision)); err != nil {
		return nil, err
	}
	if _, err := inspect(draft, true); err != nil {
		return nil, err
	}
	if err := errors.Join(giveToOwner(dir, draft), syncAll(dir), ctx.Err()); err != nil {
		return nil, err
	}
	done, err := SetAside(r.c)
	if err != nil {
		return nil, err
	}
	r.reached("set aside")
	if err := atomicfile.Rename(datadir.ToMemberDir(draft), datadir.ToMemberDir(dir)); err != nil {
		return done, fmt.Errorf("rename the restored data: %w", err)
	}
	r.reached("renamed")
	done = append(done, fmt.Sprintf("member %s is a new cluster with the %d keys of revision %d", r.c.Name, contents.Keys, contents.Revision))
	return done, errors.Join(os.RemoveAll(draft), removeFile(startMark(dir)))
}

// SetAside renames the data of the local member, which must not run, so that it joins a
// restored cluster without data. It returns the changes that it has made: none if there
// are no data.
func SetAside(c etcd.Config) ([]string, error) {
	if err := notRunning(c.DataDir); err != nil {
		return nil, err
	}
	if _, err := os.Stat(datadir.ToMemberDir(c.DataDir)); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	to, err := setAside(c.DataDir, restoredOver)
	if err != nil {
		return nil, err
	}
	return []string{fmt.Sprintf("the data of member %s from before are in %s", c.Name, to)}, nil
}

// notRunning returns an error if a member uses the data in a directory. Damage of the
// data is none.
func notRunning(dir string) error {
	_, err := readDatabase(datadir.ToBackendFileName(dir), false)
	if errors.Is(err, bolterrors.ErrTimeout) {
		return errors.New("the member runs: stop it first")
	}
	if errors.As(err, new(damage)) {
		return nil
	}
	return err
}

// unpack makes the data directory of c from a snapshot: c is the only member of a cluster
// whose ID follows from the token.
func unpack(c etcd.Config, file, token string) error {
	err := snapshot.NewV3(zap.NewNop()).Restore(snapshot.RestoreConfig{
		SnapshotPath: file, Name: c.Name, OutputDataDir: c.DataDir, PeerURLs: c.AdvertisePeerURLs,
		InitialCluster:      initialCluster([]etcd.Peer{{Name: c.Name, URL: c.AdvertisePeerURLs[0]}}),
		InitialClusterToken: token,
	})
	if err != nil {
		return fmt.Errorf("unpack the snapshot: %w", atomicfile.Explain(err, filepath.Dir(c.DataDir), filepath.Dir(c.DataDir), 0))
	}
	return nil
}

// clearAlarms deletes the alarms of members of the old cluster. They would prevent writes
// until an administrator ends them. A member that is still too large raises its own.
func clearAlarms(dir string) error {
	db, err := bbolt.Open(datadir.ToBackendFileName(dir), 0o600, &bbolt.Options{Timeout: lockTimeout})
	if err != nil {
		return fmt.Errorf("open the database in %s: %w", dir, err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		if tx.Bucket(schema.Alarm.Name()) == nil {
			return nil
		}
		if err := tx.DeleteBucket(schema.Alarm.Name()); err != nil {
			return err
		}
		_, err := tx.CreateBucket(schema.Alarm.Name())
		return err
	})
	if err := errors.Join(err, db.Close()); err != nil {
		return fmt.Errorf("delete the alarms in %s: %w", dir, err)
	}
	return nil
}

// enoughSpace returns an error if there is too little free space for etcd's data with a
// database of this size. etcd allocates segments of its log in advance.
func enoughSpace(dir string, database int64) error {
	need := database + 4*wal.SegmentSizeBytes
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil {
		return fmt.Errorf("measure the free space of %s: %w", dir, err)
	}
	if free := int64(disk.Bavail) * disk.Bsize; free < need {
		return fmt.Errorf("the data need %d MiB in %s, which has %d MiB free: free some space first", need>>20, dir, free>>20)
	}
	return nil
}

// giveToOwner changes the owner of all files below path to that of dir, as which the
// member runs. Only root can, and needs to.
func giveToOwner(dir, path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return fmt.Errorf("find the owner of %s: no answer", dir)
	}
	return filepath.WalkDir(path, func(file string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(file, int(owner.Uid), int(owner.Gid))
	})
}
