// SPDX-License-Identifier: Apache-2.0

package target

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/system/storefile"
	"github.com/muster-project/muster/internal/volumes/mirror"
)

// Repositories returns the store for the backups of volumes within one that Use has opened.
func Repositories(s backup.Store) (mirror.Store, error) {
	switch s := s.(type) {
	case backup.Directory:
		return mirror.Local{Dir: filepath.Join(string(s), mirror.Directory)}, nil
	case directory:
		return sftpRepositories{s.below(mirror.Directory)}, nil
	case bucket:
		return s3Repositories{s.below(mirror.Directory)}, nil
	}
	return nil, fmt.Errorf("a %T cannot keep the backups of volumes", s)
}

func readFrom(ctx context.Context, s backup.Getter, name string) ([]byte, error) {
	r, err := s.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return mirror.ReadFile(r)
}

func (d directory) below(dir string) directory { return directory{d.Client, path.Join(d.path, dir)} }

type sftpRepositories struct{ top directory }

func (s sftpRepositories) Repositories(ctx context.Context) (names []string, err error) {
	entries, err := s.top.ReadDirContext(ctx, s.top.path)
	for _, e := range entries {
		if e.IsDir() && mirror.IsRepository(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, storefile.IgnoreMissing(err)
}

func (s sftpRepositories) List(_ context.Context, repository string) (files []string, err error) {
	dir := s.top.below(repository).path
	for walker := s.top.Walk(dir); walker.Step(); {
		if err := walker.Err(); storefile.IgnoreMissing(err) != nil {
			return nil, fmt.Errorf("read directory %s: %w", walker.Path(), err)
		} else if err == nil && walker.Stat().Mode().IsRegular() {
			files = append(files, strings.TrimPrefix(walker.Path(), dir+"/"))
		}
	}
	return files, nil
}

func (s sftpRepositories) Get(ctx context.Context, file string) ([]byte, error) {
	r, err := s.top.below(path.Dir(file)).Get(ctx, path.Base(file))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return mirror.ReadFile(bufio.NewReaderSize(r, 4<<20)) // a large read sends its requests without waiting for the answers
}

func (s sftpRepositories) Put(ctx context.Context, file string, data []byte) error {
	dir := s.top.below(path.Dir(file))
	if err := dir.MkdirAll(dir.path); err != nil {
		return fmt.Errorf("create directory %s: %w", dir.path, err)
	}
	return dir.Put(ctx, path.Base(file), bytes.NewReader(data), int64(len(data)))
}

func (s sftpRepositories) Delete(ctx context.Context, file string) error {
	dir := s.top.below(path.Dir(file))
	if path.Base(file) == "config" { // the last file of a repository
		return storefile.IgnoreMissing(dir.RemoveAll(dir.path))
	}
	return dir.Delete(ctx, path.Base(file))
}

func (b bucket) below(dir string) bucket { return bucket{b.Client, b.name, b.prefix + dir + "/"} }

type s3Repositories struct{ top bucket }

func (b bucket) keys(ctx context.Context, recursive bool) (keys []string, err error) {
	for object := range b.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix, Recursive: recursive}) {
		if object.Err != nil {
			return nil, fmt.Errorf("list bucket %s: %w", b.name, object.Err)
		}
		keys = append(keys, strings.TrimSuffix(strings.TrimPrefix(object.Key, b.prefix), "/"))
	}
	return keys, nil
}

func (s s3Repositories) Repositories(ctx context.Context) ([]string, error) {
	return s.top.keys(ctx, false)
}

func (s s3Repositories) List(ctx context.Context, repository string) ([]string, error) {
	return s.top.below(repository).keys(ctx, true)
}

func (s s3Repositories) Get(ctx context.Context, file string) ([]byte, error) {
	data, err := readFrom(ctx, s.top.below(path.Dir(file)), path.Base(file))
	if response, is := errors.AsType[minio.ErrorResponse](err); is && response.Code == minio.NoSuchKey {
		return nil, fmt.Errorf("read %s: %w", file, fs.ErrNotExist)
	}
	return data, err
}

func (s s3Repositories) Put(ctx context.Context, file string, data []byte) error {
	return s.top.below(path.Dir(file)).Put(ctx, path.Base(file), bytes.NewReader(data), int64(len(data)))
}

func (s s3Repositories) Delete(ctx context.Context, file string) error {
	return s.top.below(path.Dir(file)).Delete(ctx, path.Base(file))
}
