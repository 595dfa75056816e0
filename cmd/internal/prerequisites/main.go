// SPDX-License-Identifier: Apache-2.0

// Command prerequisites prepares this computer for targets of the Makefile. Its arguments name groups of needs. It
// prints all reasons why the computer is unfit, or else installs the missing packages. It imports nothing that
// takes long to compile.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/system/computer"
	"github.com/muster-project/muster/internal/text/prose"
)

// groups has the Debian packages of the groups other than lab and bundle.
var groups = map[string][]string{
	// Unit tests log in to OpenSSH's server, compare with Ansible, download with curl, and cut networks.
	"unit": {"ansible-core", "curl", "e2fsprogs", "fish", "git", "iproute2", "nftables", "openssh-client", "openssh-server", "sudo", "tcsh"},
	// Scenarios have a router with BGP, the network of a cloud, and Let's Encrypt's server for tests. One unpacks a backup by hand, and one runs databases, whose move a benchmark compares with rsync.
	"scenarios": {"age", "bird2", "git", "nftables", "pebble", "postgresql", "rsync", "sqlite3", "zstd"},
	// The images of containerd's tests are busybox, and the tests inspect processes.
	"containers": {"busybox-static", "criu", "iptables", "lsof", "procps", "strace", "xfsprogs"},
	"ansible":    {"ansible-core"},
	"arm64":      {"gcc-aarch64-linux-gnu", "libc6-dev-arm64-cross", "qemu-user-static"},
	"browser":    {"chromium", "fonts-dejavu-core"},
	"emulator":   {"qemu-system-x86", "qemu-utils", "xz-utils"},
	"release":    {"git", "openssh-client"},
	"vagrant":    {"dnsmasq-base", "fdisk", "iproute2", "libvirt-daemon-system", "qemu-system-x86", "qemu-utils", "vagrant", "vagrant-libvirt"},
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "This computer is not ready:")
		for line := range strings.Lines(err.Error()) {
			fmt.Fprintln(os.Stderr, "-", strings.Join(prose.Lines(line, prose.Width-2, "  "), "\n"))
		}
		os.Exit(1)
	}
}

func run(names []string) error {
	var missing []string
	var unfit error
	for _, name := range names {
		packages, err := check(name)
		missing = append(missing, packages...)
		unfit = errors.Join(unfit, err)
	}
	slices.Sort(missing)
	missing = slices.Compact(missing)
	if !computer.UsesApt() || os.Geteuid() != 0 {
		return errors.Join(unfit, computer.NotInstalled(missing))
	}
	if unfit != nil || len(missing) == 0 {
		return unfit
	}
	return install(missing)
}

// check returns the packages that a group lacks, and the faults that no package mends.
func check(group string) (missing []string, _ error) {
	packages, known := groups[group]
	switch {
	case group == "lab":
		return checkLab()
	case group == "bundle":
		return computer.Missing(computer.BundleTools()), nil
	case !known:
		return nil, fmt.Errorf("unknown group %q: correct the Makefile", group)
	case !computer.UsesApt():
		fmt.Fprintln(os.Stderr, "Not checked:", computer.InstallAdvice(packages...))
		return nil, nil
	}
	return slices.DeleteFunc(slices.Clone(packages), installed), nil
}

func installed(name string) bool {
	out, err := exec.Command("dpkg-query", "--show", "--showformat=${db:Status-Status}", name).Output()
	return err == nil && strings.HasPrefix(string(out), "installed")
}

func install(packages []string) error {
	fmt.Fprintln(os.Stderr, "installing", strings.Join(packages, " "))
	for _, args := range [][]string{{"update", "-qq"}, append([]string{"install", "--yes", "-qq", "--no-install-recommends"}, packages...)} {
		cmd := exec.Command("apt-get", args...)
		cmd.Env = append(os.Environ(), "DEBIAN_FRONTEND=noninteractive")
		cmd.Stderr = os.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("apt-get %s: %w: correct what it has printed above", args[0], err)
		}
	}
	return nil
}
