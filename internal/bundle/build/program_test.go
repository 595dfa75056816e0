// SPDX-License-Identifier: Apache-2.0

package build

import (
	"testing"

	"github.com/muster-project/muster/internal/bundle"
)

// A bundle knows which modules its programs consist of, also those in images.
func TestProgramsOfBundle(t *testing.T) {
	y := newYard(t)
	all := recipes()[:2]
	all[1].name, all[1].group = "boxed", bundle.Core
	all[1].image = &image{Ref: "muster.local/boxed:1.2.3", Layers: []layer{{{Path: "/boxed", File: "tiny"}}}}
	b := y.mustBuild(t, append(all, fileRecipe("text", "no program")))
	for _, name := range []string{"tiny", "boxed"} {
		p, ok, err := b.Program(name)
		if err != nil || !ok || p.Path != name || p.Go == "" || len(p.Modules) == 0 {
			t.Errorf("%s: %+v, %v, %v", name, p, ok, err)
		}
	}
	for _, name := range []string{"file", "missing"} { // the file of text is called file
		if p, ok, err := b.Program(name); ok || err != nil {
			t.Errorf("%s: %+v, %v", name, p, err)
		}
	}
}
