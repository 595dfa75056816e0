// SPDX-License-Identifier: Apache-2.0

package atomicfile_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

func TestWriteReplaces(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	if err := atomicfile.MkdirAll(dir, 0o750); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "file")
	for _, text := range []string{"one", "two"} {
		if err := atomicfile.Write(path, 0o640, []byte(text)); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(path)
		if err != nil || string(got) != text {
			t.Errorf("got %q, %v", got, err)
		}
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode() != 0o640 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("left %v, %v", left, err)
	}
}

func TestDiscard(t *testing.T) {
	dir := t.TempDir()
	f, err := atomicfile.Create(dir)
	if err != nil {
		t.Fatal(err)
	}
	if !atomicfile.IsUnfinished(f.Name()) {
		t.Errorf("%s does not look unfinished", f.Name())
	}
	f.Discard()
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left %v, %v", left, err)
	}
}

func TestMkdirAllWithAFileInTheWay(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := atomicfile.Write(path, 0o600, nil); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{path, path + "/below"} {
		if err := atomicfile.MkdirAll(dir, 0o755); !errors.Is(err, syscall.ENOTDIR) {
			t.Errorf("%s: got %v", dir, err)
		}
	}
}

func TestExplain(t *testing.T) {
	other := errors.New("permission denied")
	if err := atomicfile.Explain(other, "/", "/", 1); !errors.Is(err, other) || err.Error() != other.Error() {
		t.Errorf("got %v", err)
	}
	full := &fs.PathError{Op: "write", Path: "x", Err: syscall.ENOSPC}
	err := atomicfile.Explain(full, filepath.Join(t.TempDir(), "not", "there"), "/opt/muster/bin", 8e6)
	var space *atomicfile.NoSpaceError
	if !errors.As(err, &space) || space.Mount != "/" || space.Need != 8e6 || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %#v", err)
	}
	if again := atomicfile.Explain(fmt.Errorf("write: %w", err), "/", "/", 1); !errors.Is(again, err) {
		t.Errorf("explained twice: %v", again)
	}
	for want, e := range map[string]atomicfile.NoSpaceError{
		"no space left in /opt: 8 MB needed, 0 free":                         {Mount: "/opt", Need: 7_000_001, Err: full},
		"no space left in /opt: 3 MB free":                                   {Mount: "/opt", Free: 3e6, Err: full},
		"no space left in /: no inodes free; there are too many files in it": {Mount: "/", Need: 1, Free: 1e9, NoInodes: true, Err: full},
		"no space left in /home: the quota is used up":                       {Mount: "/home", Free: 1e9, Err: syscall.EDQUOT},
	} {
		if got := e.Error(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
