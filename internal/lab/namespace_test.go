// SPDX-License-Identifier: Apache-2.0

//go:build vm

package lab

import (
	"errors"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

// A lab must be removable after somebody used "ip netns add" for the first
// time since the boot. The test needs a /run on which nobody has yet, so it
// starts itself again where it can have one.
func TestNamespaceBesideThoseOfIproute2(t *testing.T) {
	const inside = "MUSTER_TEST_OWN_RUN"
	if os.Getenv(inside) == "" {
		again := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.v", "-test.run", "^"+t.Name()+"$")
		again.Env = append(os.Environ(), inside+"=1")
		again.SysProcAttr = &unix.SysProcAttr{Cloneflags: unix.CLONE_NEWNS}
		if out, err := again.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	if err := errors.Join(unix.Mount("", "/", "", unix.MS_PRIVATE|unix.MS_REC, ""), unix.Mount("none", "/run", "tmpfs", 0, "")); err != nil {
		t.Fatal(err)
	}
	const name = "muster-first"
	ns, err := ensureNamespace(name)
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	if out, err := exec.CommandContext(t.Context(), "ip", "netns", "add", "second").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if err := removeNamespace(name); err != nil {
		t.Error(err)
	}
}
