// SPDX-License-Identifier: Apache-2.0

package target

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"

	"github.com/pkg/sftp"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/volumes/mirror"
)

// Share serves the backups in a directory by SFTP, until the other side closes the
// connection. A client can list and read them: it can change nothing, and reach no other
// file. The repositories of volumes, if there are any, are in mirror.Directory.
func Share(ctx context.Context, dir string, volumes mirror.Source, conn io.ReadWriteCloser) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	s := shared{root, &sharedVolumes{ctx: ctx, source: volumes}}
	err = sftp.NewRequestServer(conn, sftp.Handlers{FileGet: s, FilePut: s, FileCmd: s, FileList: s}).Serve()
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // with or without open files
		return nil
	}
	return err
}

// shared has the handlers of Share. All paths of clients, except those of volumes, are names in one directory.
type shared struct {
	*os.Root
	volumes *sharedVolumes
}

func (s shared) Fileread(r *sftp.Request) (io.ReaderAt, error) {
	if file, is := belowVolumes(r.Filepath); is {
		return s.volumes.read(file)
	}
	name := path.Base(r.Filepath)
	if !backup.IsFile(name) {
		return nil, fs.ErrNotExist
	}
	return s.Open(name)
}

func (shared) Filewrite(*sftp.Request) (io.WriterAt, error) { return nil, fs.ErrPermission }
func (shared) Filecmd(*sftp.Request) error                  { return fs.ErrPermission }

func (s shared) Filelist(r *sftp.Request) (sftp.ListerAt, error) {
	if file, is := belowVolumes(r.Filepath); is {
		return s.volumes.list(file, r.Method == "List")
	}
	if r.Method != "List" {
		info, err := s.Lstat(path.Base(r.Filepath))
		return listing{info}, err
	}
	dir, err := s.Open(".")
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	entries, err := dir.ReadDir(-1)
	var all listing
	for _, e := range entries {
		if info, err := e.Info(); err == nil && backup.IsFile(e.Name()) { // others may be deleted meanwhile
			all = append(all, info)
		}
	}
	return all, err
}

// listing is a sftp.ListerAt.
type listing []fs.FileInfo

func (l listing) ListAt(to []fs.FileInfo, from int64) (int, error) {
	if from >= int64(len(l)) {
		return 0, io.EOF
	}
	n := copy(to, l[from:])
	if n < len(to) {
		return n, io.EOF
	}
	return n, nil
}

// Streams are the standard ones, which end with the process.
type Streams struct {
	io.Reader
	io.Writer
}

// Close does nothing.
func (Streams) Close() error { return nil }
