// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/system/storefile"
)

// Directory is a Store of the files in an existing directory.
type Directory string

// Put syncs the file before it has its name.
func (d Directory) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if err := errors.Join(storefile.CheckName(name), d.sweep()); err != nil {
		return err
	}
	f, err := atomicfile.Create(string(d))
	if err != nil {
		return err
	}
	defer f.Discard()
	if err := storefile.CopyExactly(ctx, f, r, size); err != nil {
		return fmt.Errorf("write %s: %w", name, atomicfile.Explain(err, string(d), string(d), size))
	}
	return f.Commit(filepath.Join(string(d), name), 0o600)
}

// Get opens a file.
func (d Directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	if err := storefile.CheckName(name); err != nil {
		return nil, err
	}
	return os.Open(filepath.Join(string(d), name))
}

// List returns the names of regular files.
func (d Directory) List(context.Context) ([]string, error) {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.Type().IsRegular() && !atomicfile.IsUnfinished(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// Delete removes a file.
func (d Directory) Delete(_ context.Context, name string) error {
	if err := storefile.CheckName(name); err != nil {
		return err
	}
	return storefile.IgnoreMissing(os.Remove(filepath.Join(string(d), name)))
}

func (d Directory) sweep() error {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && storefile.Abandoned(e.Name(), info.ModTime()) {
			if err := storefile.IgnoreMissing(os.Remove(filepath.Join(string(d), e.Name()))); err != nil {
				return err
			}
		}
	}
	return nil
}
