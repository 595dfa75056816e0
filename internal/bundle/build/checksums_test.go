// SPDX-License-Identifier: Apache-2.0

package build

import (
	"fmt"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/bundle/download"
)

func TestARecordedChecksumDecides(t *testing.T) {
	defer func(was []byte) { recorded = was }(recorded)
	recorded = nil
	files, mirror := releaseFiles(), &site{files: map[string][]byte{}}
	for _, f := range files {
		mirror.files[f.checksum] = fmt.Appendf(mirror.files[f.checksum], "%s  %s\n", sha([]byte(f.path)), baseName(f.path))
	}
	t.Setenv(download.MirrorVariable, mirror.store(t))
	if missing := Unrecorded(); len(missing) != len(files) || !slices.Contains(missing, runcRelease(runcVersion).on("arm64").files[0].path) {
		t.Fatalf("without records, these are missing: %q", missing)
	}
	var err error
	if recorded, err = Checksums(t.Context()); err != nil || Unrecorded() != nil {
		t.Fatalf("%v; still missing: %q", err, Unrecorded())
	}

	for name := range mirror.files {
		mirror.files[name] = []byte(sha([]byte("altered")))
	}
	origin, err := download.Parse(mirror.store(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if sum, err := (fetch{origin: origin}).checksum(t.Context(), f); err != nil || sum != sha([]byte(f.path)) {
			t.Errorf("%s: %s, %v", f.path, sum, err)
		}
	}
}
