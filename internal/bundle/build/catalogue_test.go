// SPDX-License-Identifier: Apache-2.0

package build

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

const tree = "../../.."

// recipesOfAll has the catalogue of every release of Kubernetes.
func recipesOfAll() []recipe {
	var all []recipe
	for _, r := range slices.Concat(kubernetes.Releases(), formerReleases()) {
		all = append(all, catalogue(r.Version)...)
	}
	return all
}

func TestCatalogue(t *testing.T) {
	var seen []string
	for _, r := range catalogue(kubernetes.Newest().Version) {
		if slices.Contains(seen, r.name) {
			t.Errorf("%s: twice", r.name)
		}
		seen = append(seen, r.name)
		if r.version == "" || r.license == "" || r.module == "" || r.diskMiB == 0 || len(r.makers) == 0 {
			t.Errorf("%s: incomplete: %+v", r.name, r)
		}
		if r.image == nil {
			continue
		}
		if _, err := name.NewTag(r.image.Ref, name.StrictValidation); err != nil {
			t.Errorf("%s: %v", r.name, err)
		}
		if r.group != bundle.Peer && r.image.Ref != "muster.local/"+r.name+":"+r.version {
			t.Errorf("%s: reference %s", r.name, r.image.Ref)
		}
	}
}

// The catalogue names versions because a released muster has no go.mod to look
// into; here they are the same.
func TestCatalogueVersionsArePinned(t *testing.T) {
	for _, r := range recipesOfAll() {
		for _, m := range r.makers {
			g, ok := m.(goBuild)
			if !ok || g.dir == "." {
				continue
			}
			raw, err := os.ReadFile(filepath.Join(tree, g.dir, "go.mod"))
			if err != nil {
				t.Fatal(err)
			}
			module, version, ok := strings.Cut(r.module, "@")
			version, _, _ = strings.Cut(version, " ")
			module = strings.TrimSuffix(module, "/test/images/agnhost")
			if !ok || !strings.Contains(string(raw), module+" "+version) {
				t.Errorf("%s: %s does not require %s %s", r.name, g.dir, module, version)
			}
			for _, p := range g.programs {
				if !strings.HasPrefix(p.pkg, ".") && !strings.Contains(string(raw), p.pkg) {
					t.Errorf("%s: %s has no tool line for %s", r.name, g.dir, p.pkg)
				}
			}
			if _, err := os.Stat(filepath.Join(tree, g.dir, "go.sum")); err != nil {
				t.Errorf("%s: %v", r.name, err)
			}
		}
	}
}

// CoreDNS is built with some of its plugins: those of muster's own Corefile must
// be among them.
func TestCoreDNSHasThePluginsOfTheCorefile(t *testing.T) {
	program, err := os.ReadFile(filepath.Join(tree, "internal", "bundle", "modules", "coredns", "main.go"))
	if err != nil {
		t.Fatal(err)
	}
	objects, err := os.ReadFile(filepath.Join(tree, "addons", "files", "coredns.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	_, corefile, _ := strings.Cut(string(objects), "    .:53 {\n")
	corefile, _, found := strings.Cut(corefile, "\n    }\n")
	if !found {
		t.Fatal("addons/files/coredns.yaml has no server block")
	}
	for _, directive := range regexp.MustCompile(`(?m)^ {8}[a-z]+`).FindAllString(corefile, -1) {
		plugin := strings.TrimSpace(directive)
		if plugin == "import" { // a part of the file's syntax
			continue
		}
		if plugin == "prometheus" {
			plugin = "metrics" // the one whose package has another name (plugin.cfg)
		}
		if !strings.Contains(string(program), `"github.com/coredns/coredns/plugin/`+plugin+`"`) {
			t.Errorf("the Corefile has %s, which internal/bundle/modules/coredns does not import", directive)
		}
	}
}

// docs/install.md tells people how to lay out release files.
func TestReleaseFilesAreDocumented(t *testing.T) {
	docs, err := os.ReadFile(filepath.Join(tree, "docs", "install.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range recipesOfAll() {
		if r.release == nil {
			continue
		}
		for _, f := range r.release.files {
			for _, p := range []string{f.path, f.checksum} {
				if r.name == "kubernetes" {
					p = strings.Replace(p, r.version, "VERSION", 1)
				}
				if p = strings.ReplaceAll(p, runtime.GOARCH, "ARCH"); !strings.Contains(string(docs), p) {
					t.Errorf("%s: docs/install.md does not name %s", r.name, p)
				}
			}
		}
	}
}

// Packages is what people are told to install: enough for every recipe.
func TestPackagesAreEnough(t *testing.T) {
	for _, r := range recipesOfAll() {
		for _, tool := range r.tools() {
			if tool == goTool() || slices.Contains(debTools(), tool) {
				continue
			}
			for pkg := range strings.FieldsSeq(tool.debian) {
				if !slices.Contains(Packages(), pkg) {
					t.Errorf("%s needs %s, which Packages does not name", r.name, pkg)
				}
			}
		}
	}
}

func TestPackageFiles(t *testing.T) {
	printed := "NOTE: some text\n'http://mirror.example/pool/b/b_1%2b2_amd64.deb' b_1+2_amd64.deb 928188 SHA256:bb\n" +
		"'http://mirror.example/pool/a/a_1_all.deb' a_1_all.deb 12 SHA256:aa\n"
	got, err := packageFiles(printed)
	if want := []string{"a_1_all.deb SHA256:aa", "b_1+2_amd64.deb SHA256:bb"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	if _, err := packageFiles("Reading package lists...\n"); err == nil {
		t.Error("no packages: no error")
	}
}
