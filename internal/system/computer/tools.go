// SPDX-License-Identifier: Apache-2.0

// Package computer checks whether this computer can build a bundle and run a lab. It imports only the standard
// library, so that the Makefile has its answer before anything large is compiled.
package computer

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Tool is a program or a file that has to be installed.
type Tool struct {
	File    string // a program in PATH, or an absolute path
	Package string // Debian's package with the file
}

func compiler() []Tool { return []Tool{{"gcc", "gcc"}, {"/usr/include/stdio.h", "libc6-dev"}} }

// BundleTools returns what compiling a whole bundle needs beside Go.
func BundleTools() []Tool {
	return append(compiler(), Tool{"/usr/include/seccomp.h", "libseccomp-dev"}, Tool{"pkg-config", "pkg-config"})
}

// Driver is the way in which a lab runs its machines.
type Driver string

// The drivers.
const (
	UML  Driver = "uml"  // User Mode Linux, whose kernel is compiled
	QEMU Driver = "qemu" // with Debian's kernel
)

// DebianKeyring has the keys that sign Debian's archive.
const DebianKeyring = "/usr/share/keyrings/debian-archive-keyring.gpg"

// Tools returns what a lab with the driver needs.
func (d Driver) Tools() []Tool {
	tools := []Tool{
		{"mmdebstrap", "mmdebstrap"}, {DebianKeyring, "debian-archive-keyring"},
		{"mkfs.ext4", "e2fsprogs"}, {"ssh", "openssh-client"},
	}
	if d == QEMU {
		return append(tools, Tool{"qemu-system-x86_64", "qemu-system-x86"}, Tool{"qemu-img", "qemu-utils"})
	}
	return slices.Concat(tools, compiler(), []Tool{{"bc", "bc"}, {"bison", "bison"}, {"flex", "flex"}, {"make", "make"}, {"xz", "xz-utils"}})
}

func (t Tool) installed() bool {
	if filepath.IsAbs(t.File) {
		_, err := os.Stat(t.File)
		return err == nil
	}
	_, err := exec.LookPath(t.File)
	return err == nil
}

// Packages returns the sorted packages of tools.
func Packages(tools []Tool) []string {
	var names []string
	for _, t := range tools {
		names = append(names, t.Package)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Missing returns the packages of those tools that are not installed.
func Missing(tools []Tool) []string {
	return Packages(slices.DeleteFunc(slices.Clone(tools), Tool.installed))
}

// UsesApt reports whether the system is Debian or derived from it. Others can have apt too, for mmdebstrap.
func UsesApt() bool {
	return Tool{File: "/etc/debian_version"}.installed() && Tool{File: "apt-get"}.installed()
}

// InstallAdvice says how to get the content of Debian packages on this computer.
func InstallAdvice(packages ...string) string {
	if UsesApt() {
		return "apt-get install " + strings.Join(packages, " ")
	}
	return "install this system's equivalent of Debian's " + strings.Join(packages, " ")
}

// NotInstalled returns the error for missing packages, or nil if there are none.
func NotInstalled(packages []string) error {
	if len(packages) == 0 {
		return nil
	}
	return fmt.Errorf("packages are missing: %s", InstallAdvice(packages...))
}
