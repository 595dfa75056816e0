// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// DefaultSystem is the system of a machine that names none.
const DefaultSystem = "debian"

// SudoPassword is the password of the login on systems whose sudo asks for one. SSH does
// not accept it.
const SudoPassword = "lab-sudo-password"

// loginUser is the user of the inventory on all systems but the default. The lab itself
// logs in as root.
const loginUser = "ops"

//go:embed guest/systems
var systemScripts embed.FS

// system is a kind of server, imitated with Debian's packages. Its
// script in guest/systems, if it has one, runs in the root when its packages are installed.
type system struct {
	name     string
	suite    string   // Debian's release; empty is that of this computer
	packages []string // beyond rootPackages
	without  []string // of rootPackages
	newer    []string // packages of Debian 12, unpacked in /usr/lib/newer
	lsm      string   // the kernel's security module
	network  networkManager
	password bool // sudo asks for SudoPassword
	swap     bool
	xfs      bool
	qemu     bool // QEMU runs it, with the kernel of its packages
}

// networkManager is the program that configures a machine's interface.
type networkManager int

const (
	byInit networkManager = iota // guest/init
	byNetplan
	byNetworkManager
)

func systems() []system {
	return []system{
		{name: DefaultSystem},
		{name: "ubuntu22", suite: "bullseye", packages: []string{"apparmor", "sudo"}, newer: []string{"nftables"}, lsm: "apparmor"},
		{
			name: "ubuntu24", suite: "trixie", lsm: "apparmor", network: byNetplan, password: true, swap: true,
			packages: []string{"apparmor", "libpam-systemd", "needrestart", "netplan.io", "sudo", "systemd-resolved", "ufw"},
		},
		{
			name: "redhat", suite: "trixie", lsm: "selinux", network: byNetworkManager, xfs: true,
			packages: []string{
				"auditd", "chrony", "firewalld", "libpam-systemd", "network-manager", "policycoreutils",
				"selinux-policy-default", "selinux-policy-dev", "sudo", "xfsprogs",
			},
		},
		{name: "hardened", suite: "bookworm", packages: []string{"sudo"}, without: []string{"curl"}},
		{name: "next", suite: "testing", packages: []string{"rust-coreutils", "sudo", "sudo-rs"}, password: true},
		{name: "emulated", suite: "trixie", packages: []string{"sudo"}, qemu: true},
	}
}

// Systems lists the systems that a machine can have. docs/development/lab.md describes them.
func Systems() []string {
	var names []string
	for _, s := range systems() {
		names = append(names, s.name)
	}
	return names
}

// systemNamed returns the default system for an empty name.
func systemNamed(name string) (system, error) {
	all := systems()
	i := slices.IndexFunc(all, func(s system) bool { return s.name == cmp.Or(name, DefaultSystem) })
	if i < 0 {
		return system{}, fmt.Errorf("unknown system %q: choose from %s", name, strings.Join(Systems(), ", "))
	}
	return all[i], nil
}

// WithSystems assigns systems to machines in their order. A single name is for all of them.
func WithSystems(machines []Machine, names ...string) ([]Machine, error) {
	if len(names) > 1 && len(names) != len(machines) {
		return nil, fmt.Errorf("%d systems for %d machines: name one for all, or one for each", len(names), len(machines))
	}
	machines = slices.Clone(machines)
	for i := 0; i < len(machines) && len(names) > 0; i++ {
		machines[i].System = names[i%len(names)]
	}
	return machines, nil
}

func (s system) isDefault() bool { return s.name == DefaultSystem }

// image is the name of the system's root image in a lab's directory.
func (s system) image() string {
	if s.isDefault() {
		return baseFile
	}
	return s.name + ".img"
}

func (s system) allPackages() []string {
	all := slices.Concat(rootPackages(), s.packages)
	if s.qemu {
		all = append(all, debianKernelPackage, "zstd")
	}
	return slices.DeleteFunc(all, func(p string) bool { return slices.Contains(s.without, p) })
}

// script returns the shell commands that set the system up.
func (s system) script() (string, error) {
	var names []string
	if !s.isDefault() {
		names = []string{"user", s.name}
	}
	if s.qemu {
		names = append(names, "qemu")
	}
	if len(names) == 0 {
		return "", nil
	}
	script := "LAB_USER=" + loginUser + " LAB_PASSWORD="
	if s.password {
		script += SudoPassword
	}
	for _, name := range names {
		data, err := systemScripts.ReadFile("guest/systems/" + name + ".sh")
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		script += "\n" + string(data)
	}
	return script, nil
}

// kernelArguments are those that differ between systems.
func (s system) kernelArguments() []string {
	var args []string
	if !s.xfs {
		// The image's inode tables are zero already: it is a new sparse file.
		args = append(args, "rootflags=noinit_itable")
	}
	if s.lsm == "" {
		args = append(args, "audit=0")
	} else {
		args = append(args, "lsm="+s.lsm)
	}
	if s.qemu && s.lsm == "" { // Debian's kernel enables it by default
		args = append(args, "apparmor=0")
	}
	if s.isDefault() { // tests of the proxier and of other installers load no modules
		args = append(args, "modules_load=br_netfilter,ip_vs,nf_tables,vxlan")
	}
	return args
}
