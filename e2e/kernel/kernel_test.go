// SPDX-License-Identifier: Apache-2.0

//go:build vm

package kernel

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const source = "../../internal/daemon/proxier/kernel"

// TestProxierOnRealKernel builds the proxier's kernel tests here and runs them
// there, each in namespaces that it makes itself.
func TestProxierOnRealKernel(t *testing.T) {
	dir := t.TempDir()
	suite(t, dir, source)
	l := machine(t, "kernel", dir)
	out := transcript{t: t}
	out.judge(l.Stream(t.Context(), "cp-1", command("kernel"), nil, &out))
}

// suite builds the kernel tests of a package, NAME.test, with its testdata
// beside them.
func suite(t *testing.T, dir, source string) {
	t.Helper()
	build(t, "test", "-c", "-vet=off", "-tags", "grpcnotrace,kernel", "-o", filepath.Join(dir, filepath.Base(source)+".test"), source)
	data := filepath.Join(source, "testdata")
	if _, err := os.Stat(data); err != nil {
		return
	}
	if err := os.CopyFS(filepath.Join(dir, "testdata"), os.DirFS(data)); err != nil {
		t.Fatal(err)
	}
}

// command runs the tests of a suite on a machine, those that the environment
// chooses.
func command(name string) string {
	words := []string{"cd /root && env"}
	for _, s := range sizes() {
		words = append(words, "'"+s+"'")
	}
	return strings.Join(append(words, "./"+name+".test -test.v -test.timeout 0 -test.run '"+os.Getenv("MUSTER_TEST_RUN")+"' 2>&1"), " ")
}

// sizes are the settings of the tests' sizes, from whoever runs this.
func sizes() []string {
	return slices.DeleteFunc(os.Environ(), func(s string) bool { return !strings.HasPrefix(s, "MUSTER_TEST_") })
}
