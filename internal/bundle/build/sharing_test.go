// SPDX-License-Identifier: Apache-2.0

package build

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/semver"

	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// One dependency in another version makes Go compile all packages above it again, such as those of client-go.
// The highest version wins, so that no program loses a fix.
func TestModulesShareTheirDependencies(t *testing.T) {
	dirs := []string{".", "internal/daemon/proxier/oracle", "templates/oracle", "e2e/conformance/suite"}
	for _, name := range []string{"kubernetes-" + kubernetes.Newest().Minor(), "containerd", "coredns", "flannel", "cni-plugins", "helm", "crictl", "kube-network-policies"} {
		dirs = append(dirs, "internal/bundle/modules/"+name)
	}
	required, highest := map[string][]*modfile.Require{}, map[string]string{}
	for _, dir := range dirs {
		text, err := os.ReadFile(filepath.Join(tree, dir, "go.mod"))
		if err != nil {
			t.Fatal(err)
		}
		file, err := modfile.Parse(dir, text, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range file.Require {
			// v0.0.0 is replaced. The proxier's netlink stays that of google/nftables, and little depends on it.
			if r.Mod.Version == "v0.0.0" || strings.HasPrefix(r.Mod.Path, "github.com/mdlayher/") {
				continue
			}
			required[dir] = append(required[dir], r)
			if semver.Compare(r.Mod.Version, highest[r.Mod.Path]) > 0 {
				highest[r.Mod.Path] = r.Mod.Version
			}
		}
	}
	for _, dir := range dirs {
		var behind []string
		for _, r := range required[dir] {
			if want := highest[r.Mod.Path]; r.Mod.Version != want {
				behind = append(behind, "-require="+r.Mod.Path+"@"+want)
			}
		}
		if behind != nil {
			t.Errorf("run: go -C %s mod edit %s && go -C %[1]s mod tidy -e", dir, strings.Join(behind, " "))
		}
	}
}

func TestMakefileHasTheFlagsOfTheBundle(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(tree, "Makefile"))
	if want := "-trimpath " + compilerFlags + " -tags=" + commonTag; err != nil || !strings.Contains(string(text), want) {
		t.Errorf("the Makefile lacks %s: %v", want, err)
	}
}
