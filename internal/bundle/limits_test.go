// SPDX-License-Identifier: Apache-2.0

package bundle_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/bundle"
)

func TestOpenDoesNotInflateALargeIndex(t *testing.T) {
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	index, err := archive.Create("index.json")
	if err == nil {
		_, err = index.Write(make([]byte, 1<<20+1))
	}
	path := filepath.Join(t.TempDir(), "bundle.zip")
	if err := errors.Join(err, archive.Close(), os.WriteFile(path, packed.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := bundle.Open(path); err == nil || !strings.Contains(err.Error(), "index.json is larger than 1 MiB") {
		t.Error(err)
	}
}
