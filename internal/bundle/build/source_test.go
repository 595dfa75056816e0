// SPDX-License-Identifier: Apache-2.0

package build

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/testutil/needtest"
)

// The source of a tag has each file of internal/bundle/modules, which the archive of muster's module lacks.
func TestDownloadSource(t *testing.T) {
	needtest.Program(t, "git")
	repository, y := t.TempDir(), newYard(t)
	run := func(script string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-ec", script}, args...)...)
		cmd.Dir = tree
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	run(`cp -r --parents go.mod LICENSE internal/bundle/modules "$0"; cd "$0"; git init -q; git add .
		git -c user.name=test -c user.email=test@example.org commit -qm source; git tag v0.9.0`, repository)
	for name, value := range map[string]string{
		"GOMODCACHE": t.TempDir(), "GOPRIVATE": "github.com/muster-project", "GIT_CONFIG_COUNT": "1",
		"GIT_CONFIG_KEY_0": "url.file://" + repository + ".insteadOf", "GIT_CONFIG_VALUE_0": "https://github.com/muster-project/muster",
	} {
		t.Setenv(name, value)
	}
	defer run(`chmod -R u+w "$GOMODCACHE"`)
	got, err := y.options.downloadSource(t.Context(), "v0.9.0")
	if err != nil {
		t.Fatal(err)
	}
	run(`diff -rq -x .git "$0" "$1"`, repository, got)
	if _, err := y.options.downloadSource(t.Context(), "v0.9.1"); err == nil || !strings.Contains(err.Error(), "unknown revision") {
		t.Errorf("without the tag: %v", err)
	}
}
