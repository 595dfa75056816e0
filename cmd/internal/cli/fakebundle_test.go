// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"testing"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundletest"
	"github.com/muster-project/muster/internal/testutil/phasestest"
)

// wholeBundle writes a bundle with every artifact, each tiny, and returns the
// sum of muster-node.
func wholeBundle(t *testing.T, dir string) string {
	t.Helper()
	var artifacts []bundle.Artifact
	for name, a := range phasestest.Built() {
		a.License, a.Module = "Apache-2.0", "example.org/"+name
		for i, f := range a.Files {
			a.Files[i] = bundletest.Put(t, dir, f.Name, "content of "+f.Name, 0o755)
		}
		artifacts = append(artifacts, a)
	}
	if err := bundle.Write(dir, artifacts); err != nil {
		t.Fatal(err)
	}
	b, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	a, err := b.Lookup("muster-node")
	if err != nil {
		t.Fatal(err)
	}
	return a.Files[0].SHA256
}
