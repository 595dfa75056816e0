// SPDX-License-Identifier: Apache-2.0

package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/volumes/tree"
)

func examine(_ context.Context, dir string) (d protocol.Directory, err error) {
	d.HasParent = exists(filepath.Dir(dir))
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_TYPE, &st); errors.Is(err, fs.ErrNotExist) {
		return d, nil
	} else if err != nil {
		return d, fmt.Errorf("read %s: %w", dir, err)
	} else if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		return d, fmt.Errorf("%s is not a directory", dir)
	}
	d.Exists, d.IsMountPoint = true, st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 || !sameDisk(dir, filepath.Dir(dir))
	return d, nil
}

func measure(ctx context.Context, dir string) (bytes int64, err error) {
	if !exists(dir) {
		return 0, fmt.Errorf("%s is missing", dir)
	}
	return tree.Usage(ctx, dir)
}

func (s *Service) restore(ctx context.Context, r protocol.RestoreRequest) (none protocol.None, err error) {
	repository, release := s.open(r.Repository)
	defer release()
	if err := errors.Join(os.RemoveAll(r.Directory), os.Mkdir(r.Directory, 0o700)); err != nil {
		return none, err
	}
	// The size of a backup includes its holes, so only the writes show whether it fits.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer poll.Every(time.Second/4, func() {
		if s.room(r.Directory) == 0 {
			cancel(fmt.Errorf("%s has no room for the backup without a risk for the node's pods", filepath.Dir(r.Directory)))
		}
	})()
	if err := repository.Restore(ctx, r.Snapshot, r.Directory); err != nil {
		return none, errors.Join(err, os.RemoveAll(r.Directory))
	}
	dir, err := os.OpenFile(r.Directory, unix.O_DIRECTORY, 0)
	if err != nil {
		return none, err
	}
	defer dir.Close()
	return none, unix.Syncfs(int(dir.Fd()))
}

// send copies a directory to another node. While its pods run, it takes as many passes as shorten the last one.
func (s *Service) send(ctx context.Context, r protocol.SendRequest) (none protocol.None, err error) {
	s.mu.Lock()
	source := s.sources[r.Target]
	delete(s.sources, r.Target)
	s.mu.Unlock()
	to := protocol.NewClient(s.Identity, r.To.Node, r.To.Address)
	pass := func() error {
		reader, writer := io.Pipe()
		answer := make(chan error, 1)
		go func() {
			_, err := to.Do(ctx, http.MethodPost, protocol.TokenPath, r.To.Token, reader)
			reader.CloseWithError(err)
			answer <- err
		}()
		_, err := source.Send(ctx, tree.NewEncoder(writer), r.Last)
		writer.CloseWithError(err)
		return cmp.Or(<-answer, err)
	}
	if r.Last && source == nil {
		return none, errors.New("the move was interrupted, so the volume stays here: run the command again")
	} else if r.Last {
		return none, pass()
	}
	source = tree.NewSource(r.Directory)
	if err := converge(pass); err != nil {
		return none, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sources[r.Target] = source
	return none, nil
}

func (s *Service) forget(_ context.Context, target string) (none protocol.None, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sources, target)
	return none, nil
}

// receive applies one pass, and returns when that is on disk.
func (s *Service) receive(dir string, r *http.Request) error {
	defer s.lock(dir)()
	receiver, err := tree.NewReceiver(dir, s.reserver(dir, 0))
	if err != nil {
		return err
	}
	defer receiver.Close()
	if err := receiver.Decode(r.Body); err != nil {
		return err
	}
	return receiver.Sync()
}

func replace(_ context.Context, r protocol.ReplaceRequest) (none protocol.None, err error) {
	if _, err := os.Lstat(r.New); errors.Is(err, fs.ErrNotExist) && exists(r.Old) {
		return none, nil
	} else if err != nil {
		return none, err
	}
	if exists(r.Old) {
		if err := atomicfile.Rename(r.Old, r.Kept); err != nil {
			return none, err
		}
	}
	return none, atomicfile.Rename(r.New, r.Old)
}

func discard(_ context.Context, dir string) (none protocol.None, err error) {
	return none, os.RemoveAll(dir)
}
