// SPDX-License-Identifier: Apache-2.0

package build

import (
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

func TestClientsAreSelected(t *testing.T) {
	for name, c := range map[string]struct {
		options Options
		want    []string
	}{
		"by default":       {Options{}, nil},
		"with all add-ons": {Options{Addons: []string{allAddons}}, nil},
		"as a group":       {Options{Groups: []string{bundle.Client}, Architectures: []string{"amd64"}}, []string{"k9s", "helm", "crictl"}},
		"by name":          {Options{Only: []string{"helm"}, Architectures: []string{"arm64"}}, []string{"helm-arm64"}},
	} {
		c.options.Out = t.TempDir()
		o, err := c.options.withDefaults()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		selected, err := selectRecipes(forArchitectures(catalogue(kubernetes.Newest().Version)), o)
		got := names(slices.DeleteFunc(selected, func(r recipe) bool { return r.group != bundle.Client }))
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}

// A build updates the clients that a bundle has, and adds no others.
func TestClientsAreKeptUpToDate(t *testing.T) {
	y := newYard(t)
	all := []recipe{fileRecipe("core", "a"), fileRecipe("helm", "1"), fileRecipe("k9s", "1")}
	all[1].group, all[2].group = bundle.Client, bundle.Client
	y.options.Only = []string{"helm"}
	y.mustBuild(t, all)
	y.options.Only, all[1].makers = nil, []maker{testMaker{in: "2"}}
	b := y.mustBuild(t, all)
	if got := string(content(t, b, "helm", "file")); got != "2" {
		t.Errorf("helm is %q, want 2", got)
	}
	if _, err := b.Lookup("k9s"); err == nil {
		t.Error("k9s was built too")
	}
}
