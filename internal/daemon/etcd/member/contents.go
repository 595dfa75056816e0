// SPDX-License-Identifier: Apache-2.0

package member

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"
)

// Summary describes the keys that exist at the latest revision of a database.
type Summary struct {
	Revision int64 `json:"revision"`
	Keys     int   `json:"keys"`
	// Hash is over all keys and values. It depends neither on the member nor on what was
	// compacted.
	Hash    uint32         `json:"hash"`
	Objects map[string]int `json:"objects"` // number by resource
}

func (s *Summary) add(key string, hash uint32) {
	s.Keys++
	s.Hash += hash // a sum: the order of the keys does not matter
	if resource := resourceOf(key); resource != "" {
		s.Objects[resource]++
	}
}

// differences reports where other, which is called name, differs.
func (s *Summary) differences(name string, other Summary) error {
	var errs []error
	different := func(what string, want, got any) {
		if want != got {
			errs = append(errs, fmt.Errorf("%s: %v, but %s has %v", what, want, name, got))
		}
	}
	different("revision", s.Revision, other.Revision)
	different("keys", s.Keys, other.Keys)
	resources := maps.Clone(s.Objects)
	maps.Copy(resources, other.Objects)
	for _, r := range slices.Sorted(maps.Keys(resources)) {
		different(r, s.Objects[r], other.Objects[r])
	}
	different("hash", s.Hash, other.Hash)
	return errors.Join(errs...)
}

// digest returns a checksum of a key, its value and their revisions.
func digest(kv *mvccpb.KeyValue) uint32 {
	h := sha256.New()
	var head []byte
	for _, n := range []int64{int64(len(kv.Key)), kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease} {
		head = binary.BigEndian.AppendUint64(head, uint64(n))
	}
	h.Write(head)
	h.Write(kv.Key)
	h.Write(kv.Value)
	return binary.BigEndian.Uint32(h.Sum(nil))
}

// contents are the keys of a database file, read without etcd's server.
type contents struct {
	Summary
	keys  []string // sorted
	sizes []int    // of each key with its value, in bytes
}

// existing is a key at the revision that was read last.
type existing struct {
	hash uint32
	size int
}

// readContents reads a whole database file. An error is a damage unless it comes from
// the system.
func readContents(file string) (contents, error) {
	c := contents{Summary: Summary{Objects: map[string]int{}}}
	keys := map[string]existing{}
	err := viewDatabase(file, func(tx *bbolt.Tx) error {
		if err := readKeys(tx); err != nil {
			return err
		}
		var kv mvccpb.KeyValue
		err := tx.Bucket(schema.Key.Name()).ForEach(func(revision, value []byte) error {
			if err := proto.Unmarshal(value, &kv); err != nil {
				return fmt.Errorf("revision %d: %w", mvcc.BytesToRev(revision).Main, err)
			}
			switch {
			case len(kv.Key) == 0: // `etcdutl snapshot restore --bump-revision` writes one
			case mvcc.IsTombstone(revision):
				delete(keys, string(kv.Key))
			default:
				keys[string(kv.Key)] = existing{digest(&kv), len(value)}
			}
			return nil
		})
		c.Revision = revisionOf(tx)
		return err
	})
	if err != nil {
		return c, err
	}
	c.keys = slices.Sorted(maps.Keys(keys))
	c.sizes = make([]int, len(c.keys))
	for i, key := range c.keys {
		c.sizes[i] = keys[key].size
		c.add(key, keys[key].hash)
	}
	return c, nil
}

// latestRevision returns the revision at which a member continues that starts on a
// database file.
func latestRevision(file string) (revision int64, err error) {
	err = viewDatabase(file, func(tx *bbolt.Tx) error {
		revision = revisionOf(tx)
		return nil
	})
	return revision, err
}

// revisionOf does what restore in storage/mvcc/kvstore.go does: a compaction may have
// deleted the latest revision.
func revisionOf(tx *bbolt.Tx) int64 {
	revision := int64(1)
	if last, _ := tx.Bucket(schema.Key.Name()).Cursor().Last(); last != nil {
		revision = mvcc.BytesToRev(last).Main
	}
	meta := tx.Bucket(schema.Meta.Name())
	for _, name := range [][]byte{schema.ScheduledCompactKeyName, schema.FinishedCompactKeyName} {
		if value := meta.Get(name); value != nil {
			revision = max(revision, mvcc.BytesToRev(value).Main)
		}
	}
	return revision
}

// viewDatabase reads a database file that no member uses.
func viewDatabase(file string, read func(*bbolt.Tx) error) (err error) {
	// As in readDatabase: a damaged page is a panic, or a fault of memory.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = damaged("read %s: %v", file, r)
		}
	}()
	db, err := bbolt.Open(file, 0, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
	if err != nil {
		return classify(fmt.Errorf("open %s: %w", file, err))
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		for _, bucket := range [][]byte{schema.Key.Name(), schema.Meta.Name()} {
			if tx.Bucket(bucket) == nil {
				return fmt.Errorf("it has no bucket %q, as etcd's databases have", bucket)
			}
		}
		return read(tx)
	})
	if err != nil {
		return damaged("read %s: %w", file, err)
	}
	return nil
}
