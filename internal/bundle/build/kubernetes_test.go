// SPDX-License-Identifier: Apache-2.0

package build

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

func TestVersionOfKubernetes(t *testing.T) {
	newest := kubernetes.Newest()
	other := newest.Minor() + ".99"
	for _, c := range []struct{ version, from, want string }{
		{"", "", ""},
		{kubernetes.Releases()[1].Version, "", ""},
		{"1.35.4", "", ""}, // of the first release
		{other, "/mnt/releases", ""},
		{"1.2.3", "/mnt/releases", "the nearest version is " + kubernetes.Releases()[2].Version},
		{newest.Minor(), "", "want MAJOR.MINOR.PATCH, such as " + newest.Version},
		{"v" + newest.Version, "", "want MAJOR.MINOR.PATCH, such as " + newest.Version},
		{"latest", "", "this muster installs " + kubernetes.Minors()},
	} {
		o, err := Options{Kubernetes: c.version, From: c.from, Source: "."}.withDefaults()
		if c.want != "" {
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%+v: got %v", c, err)
			}
			continue
		}
		if err != nil || c.version != "" && o.Kubernetes != c.version || o.Kubernetes == "" {
			t.Errorf("%+v: got %q, %v", c, o.Kubernetes, err)
		}
	}
}

// Each version has a bundle of its own, and all share the cache.
func TestPlacesOfVersions(t *testing.T) {
	t.Setenv(bundle.DirVariable, "")
	t.Setenv("XDG_CACHE_HOME", "/cache")
	for _, r := range kubernetes.Releases() {
		o, err := Options{Kubernetes: r.Version, Source: "."}.withDefaults()
		if err != nil || o.Out != "/cache/muster/bundles/"+r.Version || o.Cache != "/cache/muster/bundle" {
			t.Errorf("%s: %s, %s, %v", r.Version, o.Out, o.Cache, err)
		}
	}
}

// Only Kubernetes itself differs between the bundles: everything else is built once.
func TestCataloguesDifferInKubernetesOnly(t *testing.T) {
	w := &workshop{source: tree, goVersion: "go1.26.8"}
	keys := map[string]string{}
	for _, version := range []string{kubernetes.Releases()[0].Version, kubernetes.Releases()[1].Version} {
		for _, r := range catalogue(version) {
			g, ok := r.makers[0].(goBuild)
			if r.own || !ok || g.static || len(r.makers) > 1 || strings.HasPrefix(r.name, "peer-") {
				continue // what its key depends on is not in the tree alone
			}
			key, err := r.key(t.Context(), w)
			if err != nil {
				t.Fatal(err)
			}
			if before, seen := keys[r.name]; seen && (before == key) != (r.name != "kubernetes") {
				t.Errorf("%s: keys %s and %s", r.name, before, key)
			}
			keys[r.name] = key
		}
	}
	if len(keys) < 4 {
		t.Errorf("only %d artifacts were compared", len(keys))
	}
}

func TestSharedModuleIsAnInput(t *testing.T) {
	y := newYard(t)
	r := recipes()[0]
	tiny := r.makers[0].(goBuild)
	tiny.shared = "greeting"
	r.makers = []maker{tiny}
	y.mustBuild(t, []recipe{r})
	y.write(t, filepath.Join("greeting", "greeting.txt"), "another")
	y.mustBuild(t, []recipe{r})
	if !strings.Contains(y.told(), "tiny made") {
		t.Errorf("not built again: %s", y.told())
	}
}

// The version that the image of agnhost has is the one of its sources.
func TestVersionOfAgnhost(t *testing.T) {
	w := &workshop{source: tree}
	module := filepath.Join(tree, "internal", "bundle", "modules", "kubernetes-"+kubernetes.Newest().Minor())
	dir, err := w.output(t.Context(), w.goEnv(false), module, "go", "list", "-find", "-f", "{{.Dir}}", "k8s.io/kubernetes/test/images/agnhost")
	if err != nil {
		t.Skipf("the sources of Kubernetes are not here: %v", err)
	}
	text, err := os.ReadFile(filepath.Join(strings.TrimSpace(dir), "VERSION"))
	if err != nil || strings.TrimSpace(string(text)) != agnhostVersion {
		t.Errorf("got %q, %v, want %s", text, err, agnhostVersion)
	}
}

// Tests on virtual machines use the image by its name.
func TestScenariosNameTheImage(t *testing.T) {
	dir := filepath.Join(tree, "e2e", "scenarios")
	var named int
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		for _, ref := range regexp.MustCompile(`muster\.local/agnhost:[0-9.]+`).FindAllString(string(text), -1) {
			named++
			if ref != registry+"agnhost:"+agnhostVersion {
				t.Errorf("%s has %s, the bundle %s", path, ref, agnhostVersion)
			}
		}
		return err
	})
	if err != nil || named == 0 {
		t.Errorf("%d images, %v", named, err)
	}
}
