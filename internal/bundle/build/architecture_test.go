// SPDX-License-Identifier: Apache-2.0

package build

import (
	"bytes"
	"debug/elf"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

func TestBuildForBothArchitectures(t *testing.T) {
	y := newYard(t)
	y.options.Architectures, y.options.Only = bundle.Architectures(), []string{"tiny", "picture"}
	b := y.mustBuild(t, forArchitectures(recipes()))
	var names []string
	for _, a := range b.Artifacts() {
		names = append(names, a.Name)
	}
	if want := []string{"picture", "picture-arm64", "tiny", "tiny-arm64"}; !slices.Equal(names, want) {
		t.Fatalf("got %v, want %v", names, want)
	}
	for artifact, want := range map[string]elf.Machine{"tiny": elf.EM_X86_64, "tiny-arm64": elf.EM_AARCH64} {
		program, err := elf.NewFile(bytes.NewReader(content(t, b, artifact, "tiny")))
		if err != nil {
			t.Fatal(err)
		}
		if program.Machine != want {
			t.Errorf("%s is for %s, want %s", artifact, program.Machine, want)
		}
	}
	for artifact, arch := range map[string]string{"picture": "amd64", "picture-arm64": "arm64"} {
		if image := content(t, b, artifact, "picture.tar"); !bytes.Contains(image, []byte(`"architecture":"`+arch+`"`)) {
			t.Errorf("%s is not for %s", artifact, arch)
		}
	}
	y.options.Architectures, y.options.Only = []string{"amd64"}, []string{"tiny"}
	if b = y.mustBuild(t, forArchitectures(recipes())); len(b.Artifacts()) != 4 {
		t.Errorf("building one removes others: %v", b.Artifacts())
	}
}

// Who updates muster does not build Kubernetes again for its new name.
func TestArchitecturesKeepTheCache(t *testing.T) {
	y := newYard(t)
	w, err := newWorkshop(t.Context(), y.options)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range forArchitectures(recipes()[:2]) {
		i := slices.IndexFunc(recipes(), func(plain recipe) bool { return plain.name == r.plain })
		before, err := recipes()[i].key(t.Context(), w)
		if err != nil {
			t.Fatal(err)
		}
		if now, err := r.key(t.Context(), w); err != nil || (now == before) != (r.arch == "amd64") {
			t.Errorf("%s: key %s, before %s, %v", r.name, now, before, err)
		}
	}
}

func TestReleaseFilesOfArchitectures(t *testing.T) {
	for _, r := range forArchitectures(catalogue(kubernetes.Newest().Version)) {
		if r.release == nil || r.arch == "" {
			continue
		}
		for _, f := range r.release.files {
			if !strings.Contains(f.path, r.arch) {
				t.Errorf("%s: %s", r.name, f.path)
			}
		}
	}
}
