// SPDX-License-Identifier: Apache-2.0

package bundlecmd

import (
	"io"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/console"
)

func TestPackKeepsTheUnpatchedFile(t *testing.T) {
	dir := t.TempDir()
	o := bundlePackOptions{to: t.TempDir(), choice: &bundleChoice{dir: dir}}
	for _, runc := range []string{"1.6.1", "1.6.1", "1.6.2"} {
		writeBundle(t, dir, "1.37.3", runc)
		if err := o.run(t.Context(), console.Streams{Out: io.Discard}, nil); (err != nil) != (runc == "1.6.2") {
			t.Errorf("with runc %s: %v", runc, err)
		}
	}
}
