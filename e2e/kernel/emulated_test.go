// SPDX-License-Identifier: Apache-2.0

//go:build vm && emulated

package kernel

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestProxierOnDebiansKernel runs the same tests on the kernel of Debian's
// release, which for Debian 12 is Linux 6.1. Every instruction is emulated, so
// what takes many rounds takes few here, and even so it is minutes: it is not
// among the tests with the tag vm alone.
func TestProxierOnDebiansKernel(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("CGO_ENABLED", "0")
	guest := filepath.Join(dir, "guest")
	build(t, "build", "-o", guest, "./guest")
	suite(t, dir, source)
	out := transcript{t: t}
	begin := time.Now()
	err := lab.Emulate(t.Context(), lab.Emulation{
		Init:      guest,
		Files:     map[string]string{"kernel.test": filepath.Join(dir, "kernel.test"), "testdata": filepath.Join(dir, "testdata")},
		Argv:      []string{"./kernel.test", "-test.v", "-test.timeout", "0"},
		Env:       append([]string{"MUSTER_TEST_SERVICES=20", "MUSTER_TEST_POSITIONS=5"}, sizes()...),
		MemoryMiB: 1024,
	}, &out, func(e lab.Event) { t.Log(e) })
	out.judge(err)
	t.Logf("took %s", time.Since(begin).Round(time.Second))
}
