// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/muster-project/muster/internal/daemon/etcd"
)

// Verify restores a snapshot into a directory beside it, which it deletes again, starts a
// member without network on it, and compares all keys and values that the member returns
// with those of the file. Nodes and Namespaces have to decode, and there has to be a
// Namespace: a database without one is not that of a Kubernetes cluster. The error is for
// a snapshot that cannot be restored, too.
//
// etcd ends the process on data that it cannot use: run Verify in a process of its own.
func Verify(ctx context.Context, file string) (Summary, error) {
	return verify(ctx, file, func(string) {})
}

func verify(ctx context.Context, file string, restored func(dir string)) (Summary, error) {
	size, err := checkSum(file)
	if err != nil {
		return Summary{}, err
	}
	want, err := readContents(file)
	if err != nil {
		return Summary{}, err
	}
	if want.Objects["namespaces"] == 0 {
		return want.Summary, fmt.Errorf("%s has %d keys, but no Namespace: it is not the database of a Kubernetes cluster", file, want.Keys)
	}
	if err := enoughSpace(filepath.Dir(file), size); err != nil { // etcd ends the process on a full disk
		return want.Summary, err
	}
	dir, err := os.MkdirTemp(filepath.Dir(file), "verify-")
	if err != nil {
		return want.Summary, fmt.Errorf("create a directory for the restored data: %w", err)
	}
	defer os.RemoveAll(dir)
	c := etcd.Config{Name: "verify", DataDir: dir, AdvertisePeerURLs: []string{"https://127.0.0.1:2380"}}
	if err := unpack(c, file, "verify"); err != nil {
		return want.Summary, err
	}
	restored(dir)
	got, err := readRestored(ctx, c, want)
	if err != nil {
		return want.Summary, fmt.Errorf("open the restored database: %w", err)
	}
	if err := want.differences("the restored database", got); err != nil {
		return want.Summary, fmt.Errorf("restore %s: %w", file, err)
	}
	return want.Summary, nil
}

// openTimeout is for a member that starts on a restored database: etcd reads all of it.
const openTimeout = 10 * time.Minute

// readRestored starts a member on the data directory and reads the keys at the revision
// of want.
func readRestored(ctx context.Context, c etcd.Config, want contents) (Summary, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	cfg, err := isolated(c)
	if err != nil {
		return Summary{}, err
	}
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		return Summary{}, err
	}
	select {
	case <-e.Server.ReadyNotify():
		defer e.Close()
		return readAll(ctx, e.Server.KV(), want)
	case err := <-e.Err():
		return Summary{}, stopEarly(e, err)
	case <-e.Server.StopNotify():
		return Summary{}, stopEarly(e, ErrStopped)
	case <-ctx.Done():
		return Summary{}, stopEarly(e, ctx.Err())
	}
}

// isolated configures a member that listens nowhere and does not wait for its disk.
func isolated(c etcd.Config) (*embed.Config, error) {
	cfg := embed.NewConfig()
	peer, err := url.Parse(c.AdvertisePeerURLs[0])
	if err != nil {
		return nil, err
	}
	cfg.Name, cfg.Dir = c.Name, c.DataDir
	cfg.AdvertisePeerUrls, cfg.ListenPeerUrls = []url.URL{*peer}, nil
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = nil, nil
	cfg.QuotaBackendBytes = -1 // none
	cfg.UnsafeNoFsync = true
	cfg.LogOutputs, cfg.LogLevel = []string{embed.StdErrLogOutput}, "error"
	return cfg, nil
}

// pageBytes bounds what is read at a time.
const pageBytes = 8 << 20

// readAll reads all keys of a member at the revision of want. Ranges end at keys of want,
// so that their size is known; together they cover every key that there may be.
func readAll(ctx context.Context, kv mvcc.KV, want contents) (Summary, error) {
	got := Summary{Revision: min(want.Revision, kv.Rev()), Objects: map[string]int{}}
	from, size := []byte{0}, 0
	var problems []error
	for i := range want.keys {
		size += want.sizes[i]
		last := i == len(want.keys)-1
		if size < pageBytes && !last {
			continue
		}
		end := []byte{} // all that follow
		if !last {
			end = []byte(want.keys[i+1])
		}
		// Leases may have ended since the start, which deletes keys in later revisions.
		page, err := kv.Range(ctx, from, end, mvcc.RangeOptions{Rev: got.Revision})
		if err != nil {
			return got, fmt.Errorf("read keys from %q: %w", from, err)
		}
		for _, item := range page.KVs {
			got.add(string(item.Key), digest(item))
			if err := checkObject(item.Key, item.Value); err != nil && len(problems) < 3 {
				problems = append(problems, err)
			}
		}
		from, size = end, 0
	}
	return got, errors.Join(problems...)
}
