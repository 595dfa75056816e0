// SPDX-License-Identifier: Apache-2.0

package build

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/bundle"
	known "github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// An add-on is built only if that is wanted, and from then on with the others.
func TestAddonsAreBuiltOnDemand(t *testing.T) {
	y := newYard(t)
	addon := fileRecipe("metrics-server", "1")
	addon.group = bundle.Addon
	all := []recipe{fileRecipe("core", "a"), addon}
	for _, step := range []struct {
		addons []string
		text   string
		want   []string
	}{
		{nil, "1", []string{"core"}},
		{[]string{"metrics-server"}, "1", []string{"core", "metrics-server"}},
		{nil, "2", []string{"core", "metrics-server"}},
	} {
		y.options.Addons = step.addons
		all[1].makers = []maker{testMaker{in: step.text}}
		b := y.mustBuild(t, all)
		var names []string
		for _, a := range b.Artifacts() {
			names = append(names, a.Name)
		}
		if !slices.Equal(names, step.want) {
			t.Errorf("with %q: got %q, want %q", step.addons, names, step.want)
		}
		if len(names) > 1 && string(content(t, b, "metrics-server", "file")) != step.text {
			t.Errorf("the bundle has an old add-on")
		}
	}
	y.options.Addons = []string{"metric-server"}
	if _, err := y.options.withDefaults(); err == nil {
		t.Error("an add-on that does not exist: no error")
	}
}

// The catalogue of add-ons names images that can be built, and all of them.
func TestAddonsHaveRecipes(t *testing.T) {
	var built []string
	for _, r := range catalogue(kubernetes.Newest().Version) {
		if r.group == bundle.Addon || r.group == bundle.Core && r.name == "kube-network-policies" { // which clusters have by default
			built = append(built, r.name)
		}
	}
	want := known.Artifacts(known.Names()...)
	slices.Sort(built)
	slices.Sort(want)
	if !slices.Equal(built, want) {
		t.Errorf("recipes for %q, the catalogue has %q", built, want)
	}
}

// Images have no file with CAs: programs that connect to servers outside the cluster have them built in.
func TestProgramsWithRoots(t *testing.T) {
	for _, r := range []recipe{alertmanager(), traefik()} {
		build, _ := r.makers[0].(goBuild)
		if !strings.Contains(fmt.Sprint(build.imports), "muster/bundle/modules/"+filepath.Base(build.dir)+"/roots") {
			t.Errorf("%s does not import its package roots", r.name)
		}
		if _, err := os.Stat(filepath.Join("../../..", build.dir, "roots")); err != nil {
			t.Error(err)
		}
	}
}
