// SPDX-License-Identifier: Apache-2.0

// Command prerequisites prints the Debian packages, one a line, that are needed
// to build the bundle, the lab and their tests, and those of the groups that are
// its arguments. The Makefile installs the missing ones.
package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/muster-project/muster/bundle/build"
	"github.com/muster-project/muster/lab"
	"github.com/muster-project/muster/remote/sshtest"
)

// group lists packages that only some targets of the Makefile need.
func group(name string) ([]string, bool) {
	switch name {
	case "emulator": // make kernels
		return lab.EmulatorPackages(), true
	case "unit": // make unit, whose tests have OpenSSH's server as the other end, compare with Ansible, download with curl, and cut networks
		return append(sshtest.Packages(), "ansible-core", "curl", "iproute2", "nftables"), true
	case "arm64": // make arm64, and bundles for such hosts
		return []string{"gcc-aarch64-linux-gnu", "libc6-dev-arm64-cross", "qemu-user-static"}, true
	case "scenarios": // make verify, which has emulated machines, a router with BGP, the network of a cloud, and Let's Encrypt's server for tests
		return append(lab.EmulatorPackages(), "bird2", "nftables", "pebble"), true
	case "vagrant": // make verify, which builds a box and boots it
		return []string{"dnsmasq-base", "fdisk", "iproute2", "libvirt-daemon-system", "qemu-system-x86", "qemu-utils", "vagrant", "vagrant-libvirt"}, true
	case "browser": // make browser
		return []string{"chromium", "fonts-dejavu-core"}, true
	case "ansible": // make bench, which compares with it
		return []string{"ansible-core"}, true
	case "containers": // make shim-conformance, whose images are busybox and whose tests look into processes
		return []string{"busybox-static", "criu", "iptables", "lsof", "procps", "strace", "xfsprogs"}, true
	}
	return nil, false
}

func main() {
	all := slices.Concat(lab.Packages(), build.Packages())
	for _, name := range os.Args[1:] {
		more, ok := group(name)
		if !ok {
			fmt.Fprintf(os.Stderr, "prerequisites: no group %q: want ansible, arm64, browser, containers, emulator, scenarios, unit or vagrant\n", name)
			os.Exit(1)
		}
		all = append(all, more...)
	}
	slices.Sort(all)
	if _, err := fmt.Fprintln(os.Stdout, strings.Join(slices.Compact(all), "\n")); err != nil {
		os.Exit(1)
	}
}
