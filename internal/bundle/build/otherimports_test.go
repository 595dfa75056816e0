// SPDX-License-Identifier: Apache-2.0

package build

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/goproxytest"

	"github.com/muster-project/muster/internal/bundle"
)

// emptyModuleCache is what a new computer has. Modules are in testdata/modules.
func emptyModuleCache(t *testing.T) {
	t.Helper()
	t.Setenv("GOPROXY", goproxytest.NewTestServer(t, "testdata/modules", "").URL)
	t.Setenv("GOSUMDB", "off")
	t.Setenv("GOMODCACHE", filepath.Join(t.TempDir(), "modules"))
	t.Cleanup(func() { // the files are read-only
		if out, err := exec.Command("go", "clean", "-modcache").CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	})
}

func TestBuildWithOtherImports(t *testing.T) {
	adapted := func(imports otherImports) []recipe {
		return []recipe{{
			name: "adapted", version: "1", group: bundle.Core, license: "MIT", module: "example.org/upstream@v1.0.0",
			makers: []maker{goBuild{dir: "internal/bundle/modules/adapted", programs: []program{{"adapted", "example.org/upstream"}}, imports: imports}},
		}}
	}
	emptyModuleCache(t)
	y := newYard(t)
	b := y.mustBuild(t, adapted(otherImports{
		"main.go":        {`_ "example.org/upstream/clouds"`: ""},
		"store/store.go": {`"example.org/upstream/etcd"`: `etcd "example.org/adapted/noetcd"`},
	}))
	program := filepath.Join(t.TempDir(), "adapted")
	if err := os.WriteFile(program, content(t, b, "adapted", "adapted"), 0o755); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(program).CombinedOutput(); err != nil || string(out) != "no etcd\n" {
		t.Errorf("the program prints %q, %v", out, err)
	}

	// A new version of the other project may import something else.
	_, err := y.build(t, adapted(otherImports{"main.go": {`_ "example.org/upstream/more"`: ""}}))
	if err == nil || !strings.Contains(err.Error(), `main.go in example.org/upstream: it has _ "example.org/upstream/more" 0 times`) {
		t.Errorf("an import that is not there: %v", err)
	}
}
