// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
)

// Searchable lets all users reach the files below a directory, whose own modes decide who may
// use them. It repairs directories that were created with the umask of a login.
type Searchable struct{ Dir string }

var _ = step.Declare[Searchable]("searchable", step.Stays)

const searchable = 0o555

func (s Searchable) String() string { return "modes of the directories in " + s.Dir }

// Touches returns nil: the directory is one that a reset removes.
func (Searchable) Touches() []step.Touch { return nil }

// closed returns the directories that some users cannot read or search, with their modes.
func (s Searchable) closed(h *host.Host) (map[string]fs.FileMode, error) {
	all := map[string]fs.FileMode{}
	// The slash follows a link to another disk.
	err := filepath.WalkDir(h.Path(s.Dir)+"/", func(path string, d fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil && d.IsDir() && d.Name() != "lost+found" {
			info, err = d.Info()
		}
		if info != nil && info.Mode()&searchable != searchable {
			all[path] = info.Mode()
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return all, err
}

// Done checks all directories.
func (s Searchable) Done(_ context.Context, h *host.Host) (bool, error) {
	closed, err := s.closed(h)
	return err == nil && len(closed) == 0, err
}

// Do adds the missing permissions.
func (s Searchable) Do(_ context.Context, h *host.Host) error {
	closed, err := s.closed(h)
	for path, mode := range closed {
		err = errors.Join(err, os.Chmod(path, mode|searchable))
	}
	return err
}
