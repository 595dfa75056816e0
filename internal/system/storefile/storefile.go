// SPDX-License-Identifier: Apache-2.0

// Package storefile has the rules for files that all stores of backups share.
package storefile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// abandonedAfter is when an unfinished file is no upload that still runs.
const abandonedAfter = 24 * time.Hour

// Abandoned reports whether a file was left by an upload that was interrupted.
func Abandoned(name string, changed time.Time) bool {
	return atomicfile.IsUnfinished(name) && time.Since(changed) > abandonedAfter
}

// CheckName refuses names that would lead to another directory.
func CheckName(name string) error {
	if name == "" || name == "." || name == ".." || strings.ContainsAny(name, `/\`) {
		return fmt.Errorf("%q is not the name of a file", name)
	}
	return nil
}

// IgnoreMissing leaves out the error for a file that does not exist.
func IgnoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// CopyExactly copies size bytes, and returns an error if r has fewer or more.
func CopyExactly(ctx context.Context, w io.Writer, r io.Reader, size int64) error {
	n, err := io.Copy(w, io.LimitReader(reader{ctx, r}, size+1)) // the SFTP client reads the limit
	if err == nil && n != size {
		err = fmt.Errorf("got %d bytes or more, want %d", n, size)
	}
	return err
}

// reader ends with its context.
type reader struct {
	ctx context.Context
	io.Reader
}

func (r reader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}
