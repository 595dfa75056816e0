// SPDX-License-Identifier: Apache-2.0

package member

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// Taken is what a member reported about the snapshot that it sent.
type Taken struct {
	Endpoint string
	Version  string // of etcd
	Revision int64  // the latest one in the snapshot
	// Keys is the number that existed at this revision; -1 if the member had compacted it
	// before it could be asked.
	Keys int
	Size int64 // of the file, in bytes
}

// Compare returns an error if a restored snapshot differs from what the member had.
func (t Taken) Compare(s Summary) error {
	if s.Revision != t.Revision || t.Keys >= 0 && s.Keys != t.Keys {
		return fmt.Errorf("the snapshot has %d keys at revision %d, but the member at %s had %d at revision %d",
			s.Keys, s.Revision, t.Endpoint, t.Keys, t.Revision)
	}
	return nil
}

// Snapshot writes the database of one of the members to a file, and returns when it is on
// disk. It prefers followers, which have less to do. The member has everything that was
// written before the call: it answers a linearizable read first. So Snapshot needs a
// quorum. The TLS files are those of a client. fits gets the size of the member's database
// in bytes before anything is written, and returns an error if there is no room for it.
func Snapshot(ctx context.Context, endpoints []string, tls etcd.TLS, file string, fits func(size int64) error) (Taken, error) {
	c := etcd.Config{Health: tls}
	ordered, err := followersFirst(ctx, c, endpoints)
	if err != nil {
		return Taken{}, fmt.Errorf("take a snapshot of etcd: %w", err)
	}
	var errs []error
	for _, endpoint := range ordered {
		taken, err := snapshotOf(ctx, c, endpoint, file, fits)
		if err == nil {
			return taken, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", endpoint, err))
	}
	return Taken{}, fmt.Errorf("take a snapshot of etcd: %w", errors.Join(errs...))
}

// followersFirst returns the endpoints of voting members that have a leader, its own
// last. The error has the reason of each other one if there is none.
func followersFirst(ctx context.Context, c etcd.Config, endpoints []string) ([]string, error) {
	if len(endpoints) == 0 {
		return nil, errors.New("no endpoints are configured")
	}
	s, err := connect(ctx, c, endpoints...)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	var followers, leaders []string
	var errs []error
	for _, endpoint := range endpoints {
		status, err := s.statusOf(ctx, endpoint)
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("%s: does not answer: %w", endpoint, err))
		case status.Leader == 0:
			errs = append(errs, fmt.Errorf("%s: has no leader: a majority of the members has to run and reach each other", endpoint))
		case status.IsLearner:
			errs = append(errs, fmt.Errorf("%s: is a learner, which may lack writes", endpoint))
		case status.Leader == status.Header.MemberId:
			leaders = append(leaders, endpoint)
		default:
			followers = append(followers, endpoint)
		}
	}
	if len(followers)+len(leaders) == 0 {
		return nil, errors.Join(errs...)
	}
	return append(followers, leaders...), nil
}

func snapshotOf(ctx context.Context, c etcd.Config, endpoint, file string, fits func(int64) error) (Taken, error) {
	s, err := connect(ctx, c, endpoint)
	if err != nil {
		return Taken{}, err
	}
	defer s.Close()
	quorum, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if _, err := s.Get(quorum, "health"); err != nil { // the key need not exist
		return Taken{}, fmt.Errorf("a read through the quorum was not answered: %w", err)
	}
	status, err := s.statusOf(ctx, endpoint)
	if err != nil {
		return Taken{}, fmt.Errorf("read the size of the database: %w", err)
	}
	if err := fits(status.DbSize); err != nil {
		return Taken{}, err
	}
	taken := Taken{Endpoint: endpoint}
	if taken.Version, err = download(ctx, s, file); err != nil {
		return Taken{}, err
	}
	if taken.Size, err = checkSum(file); err != nil {
		return Taken{}, err
	}
	if taken.Revision, err = latestRevision(file); err != nil {
		return Taken{}, err
	}
	count, err := s.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithCountOnly(), clientv3.WithRev(taken.Revision))
	if errors.Is(err, rpctypes.ErrCompacted) {
		taken.Keys = -1
		return taken, nil
	} else if err != nil {
		return Taken{}, fmt.Errorf("count the keys at revision %d: %w", taken.Revision, err)
	}
	taken.Keys = int(count.Count)
	return taken, nil
}

func download(ctx context.Context, s *session, file string) (version string, err error) {
	answer, err := s.SnapshotWithVersion(ctx)
	if err != nil {
		return "", fmt.Errorf("request the database: %w", err)
	}
	defer answer.Snapshot.Close()
	f, err := atomicfile.Create(filepath.Dir(file))
	if err != nil {
		return "", err
	}
	defer f.Discard()
	if _, err := io.Copy(f, answer.Snapshot); err != nil {
		return "", fmt.Errorf("receive the database: %w", atomicfile.Explain(err, filepath.Dir(file), filepath.Dir(file), 0))
	}
	return answer.Version, f.Commit(file, 0o600)
}

// sector divides the size of every database. A snapshot is longer by its checksum
// (hasChecksum in client/v3/snapshot).
const sector = 512

// checkSum compares a snapshot with the SHA-256 checksum at its end. It returns the size
// of the file.
func checkSum(file string) (int64, error) {
	f, err := os.Open(file)
	if err != nil {
		return 0, fmt.Errorf("read the snapshot: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, fmt.Errorf("read the snapshot: %w", err)
	}
	size := info.Size()
	switch {
	case size == 0:
		return 0, fmt.Errorf("snapshot %s is empty", file)
	case size%sector != sha256.Size:
		return 0, fmt.Errorf("snapshot %s is truncated, or is not a snapshot: its %d bytes do not end with a checksum", file, size)
	}
	sum := sha256.New()
	if _, err := io.CopyN(sum, f, size-sha256.Size); err != nil {
		return 0, fmt.Errorf("read the snapshot: %w", err)
	}
	want, err := io.ReadAll(f)
	if err != nil {
		return 0, fmt.Errorf("read the snapshot: %w", err)
	}
	if !bytes.Equal(sum.Sum(nil), want) {
		return 0, fmt.Errorf("snapshot %s is damaged: its checksum differs", file)
	}
	return size, nil
}
