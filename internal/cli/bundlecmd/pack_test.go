// SPDX-License-Identifier: Apache-2.0

package bundlecmd

import (
	"io"
	"testing"

	"github.com/muster-project/muster/bundle"
	"github.com/muster-project/muster/bundle/bundletest"
	"github.com/muster-project/muster/internal/cli/console"
)

func TestPackKeepsTheUnpatchedFile(t *testing.T) {
	dir := t.TempDir()
	o := bundlePackOptions{to: t.TempDir(), choice: &bundleChoice{dir: dir}}
	for _, runc := range []string{"1.6.1", "1.6.1", "1.6.2"} {
		var artifacts []bundle.Artifact
		for name, v := range map[string]string{"kubernetes": "1.37.3", "runc": runc} {
			artifacts = append(artifacts, bundle.Artifact{Name: name, Version: v, Kind: bundle.Binary, Group: bundle.Core, License: "MIT", Files: []bundle.File{bundletest.Put(t, dir, name, v, 0o755)}})
		}
		if err := bundle.Write(dir, artifacts); err != nil {
			t.Fatal(err)
		}
		if err := o.run(t.Context(), console.Streams{Out: io.Discard}, nil); (err != nil) != (runc == "1.6.2") {
			t.Errorf("with runc %s: %v", runc, err)
		}
	}
}
