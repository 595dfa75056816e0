// SPDX-License-Identifier: Apache-2.0

package computer

import (
	"runtime"
	"slices"
	"strings"
	"testing"
)

func TestMissing(t *testing.T) {
	dir := t.TempDir()
	got := Missing([]Tool{{"sh", "dash"}, {"no-such-program", "b"}, {dir, "present"}, {dir + "/x.h", "a"}, {dir + "/y.h", "a"}})
	if want := []string{"a", "b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAdviceWithoutApt(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if got := InstallAdvice("flex"); strings.Contains(got, "apt") || !strings.Contains(got, "flex") {
		t.Error(got)
	}
}

func TestQEMUNeedsNoCompiler(t *testing.T) {
	t.Setenv(DriverVariable, "qemu")
	d, err := BestDriver()
	if packages := Packages(d.Tools()); err != nil || slices.Contains(packages, "gcc") || !slices.Contains(packages, "qemu-system-x86") {
		t.Errorf("%q, %v", packages, err)
	}
	t.Setenv(DriverVariable, "kvm")
	if _, err := BestDriver(); err == nil {
		t.Error("an unknown driver was accepted")
	}
}

func TestCapabilities(t *testing.T) {
	const dockerDefault, onlySysAdmin, all = "00000000a80425fb", "00000000a82425fb", "000001ffffffffff"
	for effective, enough := range map[string]bool{dockerDefault: false, onlySysAdmin: false, all: true} {
		if err := checkCapabilities("CapPrm:\t" + all + "\nCapEff:\t" + effective + "\n"); (err == nil) != enough {
			t.Errorf("%s: %v", effective, err)
		}
	}
}

func TestSharedMemory(t *testing.T) {
	for dir, want := range map[string]string{"/proc": "is not a tmpfs", SharedMemory: "remount,size="} {
		if err := checkSharedMemory(dir, 1<<30); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", dir, err, want)
		}
	}
}

func TestRegisterBytes(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("only x86-64 has these registers")
	}
	const legacyAndHeader = 512 + 64
	if n, err := RegisterBytes(); err != nil || n != 0 && n < legacyAndHeader || n >= 1<<16 {
		t.Errorf("%d bytes, %v", n, err)
	}
}

func TestKVMNeedsTheProcessorsExtensions(t *testing.T) {
	for flags, want := range map[string]bool{"fpu vmx sse2": true, "fpu svm": true, "fpu hypervisor vmmcall svm_lock": false} {
		if got := hasVirtualization("processor\t: 0\nflags\t\t: " + flags + "\n"); got != want {
			t.Errorf("%s: got %t, want %t", flags, got, want)
		}
	}
}
