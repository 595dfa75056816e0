// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/target"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/volumes/mirror"
)

// fetchVolumes updates the copies of the volumes' repositories from the first control plane that can list them.
func (f Fetcher) fetchVolumes(ctx context.Context, answers []Answer) (err error) {
	for i, source := range f.Config.Sources {
		if answers[i].Problem != "" {
			continue
		}
		listed := false
		err = f.Open(ctx, source.target(), func(s backup.Store) error {
			from, err := target.Repositories(s)
			if err != nil {
				return err
			}
			names, err := from.Repositories(ctx)
			if listed = err == nil; listed {
				err = f.mirrorVolumes(ctx, from, names)
			}
			return err
		})
		if listed {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("fetch the backups of volumes: %w", err)
	}
	return nil
}

func (f Fetcher) mirrorVolumes(ctx context.Context, from mirror.Store, names []string) error {
	here := mirror.Local{Dir: filepath.Join(f.Config.Directory, mirror.Directory), Reserve: f.reserve}
	have, err := here.Repositories(ctx)
	errs := []error{err}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(have, names)))) {
		original, copied := mirror.Repository{Store: from, Name: name}, mirror.Repository{Store: here, Name: name}
		surplus, err := copied.Files(ctx)
		if err == nil && slices.Contains(names, name) {
			if surplus, err = mirror.Update(ctx, original, copied); err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
		}
		if err == nil {
			err = copied.Delete(ctx, f.expired(filepath.Join(here.Dir, name), surplus))
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// expired returns those of some files that the primary site has not had for two weeks, so that whoever takes that over deletes nothing here.
// It marks a file by making it read-only, at the time when it was first missed.
func (f Fetcher) expired(dir string, surplus []string) []string {
	const marked = 0o400
	return slices.DeleteFunc(surplus, func(file string) bool {
		file = filepath.Join(dir, file)
		info, err := os.Stat(file)
		if err == nil && info.Mode().Perm() != marked && os.Chtimes(file, f.Now(), f.Now()) == nil {
			_ = os.Chmod(file, marked) // the next run tries again
			return true
		}
		return err != nil || f.Now().Sub(info.ModTime()) < dailyFor
	})
}

func (f Fetcher) reserve(bytes int64) error {
	free, err := f.Free()
	if need := bytes + Reserve; err == nil && free < need {
		return &atomicfile.NoSpaceError{Mount: f.Config.Directory, Need: need, Free: free}
	}
	return err
}
