// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/system/computer"
)

// guestInit is where guest/init is put in the image; the kernel starts it.
const guestInit = "/usr/sbin/muster-lab-init"

//go:embed guest/init
var guestInitScript string

const (
	baseFile = "base.img"
	// rootSize of the machines' disk. The image is sparse.
	rootSize  = "16G"
	rootBytes = 16 << 30
	// rootTree is the directory beside the image in which its packages are installed.
	rootTree = "tree"
	// rootNeed: tree and image of the largest system take 1.5 GiB.
	rootNeed = 2 << 30
	// rootRecipe changes when rootBuild.build does something else.
	rootRecipe = "1"
)

// rootPackages is what a machine has beyond Debian's essential packages: what
// a person's server has, and what Kubernetes' own programs call.
func rootPackages() []string {
	return []string{
		"ca-certificates", "conntrack", "curl", "dbus", "ethtool", "iproute2", "ipset", "iptables", "iputils-ping",
		"ipvsadm", "kmod", "nftables", "openssh-server", "openssh-sftp-server", "procps",
		"systemd", "systemd-sysv", "udev",
	}
}

// rootMasks are units that a machine of the lab does not need; each one costs
// time at boot.
func rootMasks() []string {
	return []string{
		"apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "fstrim.timer",
		"e2scrub_all.timer", "e2scrub_reap.service",
		"getty.target", "console-getty.service", "ipvsadm.service",
		"ldconfig.service", "systemd-firstboot.service", "systemd-pcrphase.service",
		"systemd-pstore.service", "systemd-random-seed.service", "systemd-sysusers.service",
		"systemd-update-utmp.service", "systemd-update-utmp-runlevel.service",
		"dev-hugepages.mount", "sys-kernel-debug.mount", "sys-kernel-tracing.mount",
	}
}

// rootFiles are written over the image's packages.
func rootFiles() []file {
	return []file{
		{strings.TrimPrefix(guestInit, "/"), 0o755, guestInitScript},
		{"etc/ssh/sshd_config.d/lab.conf", 0o644, "HostKey /etc/ssh/ssh_host_ed25519_key\n" +
			"PermitRootLogin prohibit-password\nPasswordAuthentication no\nMaxSessions 100\nMaxStartups 100\n"},
		// By default sshd returns its buffers to the kernel after each packet. Page faults
		// are so slow here that 100 MB would take a minute.
		{"etc/systemd/system/ssh.service.d/lab.conf", 0o644, "[Service]\n" +
			"Environment=MALLOC_MMAP_THRESHOLD_=67108864 MALLOC_TRIM_THRESHOLD_=268435456 MALLOC_TOP_PAD_=16777216\n"},
		{"etc/systemd/system.conf.d/lab.conf", 0o644, "[Manager]\nDefaultTimeoutStopSec=15s\n"},
		{"etc/systemd/journald.conf.d/lab.conf", 0o644, "[Journal]\nSystemMaxUse=64M\n"},
	}
}

// rootBuild is the input of a root image.
type rootBuild struct {
	system
	mirrors mirrors                // of this computer
	kernel  func() (string, error) // returns the directory of the kernel for User Mode Linux
	say     func(string)
}

// kind is the name of the system's images in the cache.
func (s system) kind() string {
	kind := "root"
	if s.qemu {
		kind = "qemu"
	}
	if s.isDefault() {
		return kind
	}
	return kind + "." + s.name
}

// rootImage returns the cache directory of a root image, and builds it if necessary.
func rootImage(ctx context.Context, c cache, b rootBuild) (string, error) {
	script, err := b.script()
	if err != nil {
		return "", err
	}
	inputs := slices.Concat([]string{rootRecipe, b.mirrors.of(b.suite).suite, rootSize, script}, b.allPackages(), b.newer, rootMasks())
	for _, f := range rootFiles() {
		inputs = append(inputs, f.path, f.data)
	}
	if b.xfs {
		inputs = append(inputs, xfsScript)
	}
	build := func(ctx context.Context, dir string) error { return b.build(ctx, dir, script) }
	return c.get(ctx, product{kind: b.kind(), key: keyOf(inputs...), need: rootNeed, make: build}, b.say)
}

// build leaves only the image in dir, and for QEMU the files that boot it.
func (b rootBuild) build(ctx context.Context, dir, script string) error {
	tree := filepath.Join(dir, rootTree)
	if err := b.install(ctx, dir, script); err != nil {
		return err
	}
	if err := adapt(tree); err != nil {
		return fmt.Errorf("set up the image: %w", err)
	}
	if b.qemu {
		image := filepath.Join(dir, baseFile)
		if err := errors.Join(os.Link(tree+"/boot/vmlinuz", image+kernelSuffix), os.Link(tree+"/boot/initrd", image+initrdSuffix)); err != nil {
			return err
		}
	}
	if err := b.writeImage(ctx, dir); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(tree), os.Chmod(filepath.Join(dir, baseFile), 0o444))
}

// install fills the tree, and runs the system's script in it.
func (b rootBuild) install(ctx context.Context, dir, script string) error {
	var hooks []string
	if len(b.newer) > 0 {
		argv := debootstrap(b.mirrors.of("bookworm"), "newer", "extract", b.newer)
		if err := runTold(ctx, b.say, dir, "unpack "+strings.Join(b.newer, ", "), argv...); err != nil {
			return err
		}
		hooks = append(hooks, `--customize-hook=mv newer "$1/usr/lib/newer"`)
	}
	if script != "" {
		if err := os.WriteFile(filepath.Join(dir, "setup.sh"), []byte(script), 0o644); err != nil {
			return err
		}
		hooks = append(hooks, `--customize-hook=chroot "$1" sh -c "$(cat setup.sh)" && rm setup.sh`)
	}
	m := b.mirrors.of(b.suite)
	return runTold(ctx, b.say, dir, "install "+m.suite, debootstrap(m, filepath.Join(dir, rootTree), "minbase", b.allPackages(), hooks...)...)
}

func (b rootBuild) writeImage(ctx context.Context, dir string) error {
	if b.xfs {
		return b.writeXFS(ctx, dir)
	}
	return b.writeExt4(ctx, dir, baseFile)
}

func (b rootBuild) writeExt4(ctx context.Context, dir, name string) error {
	return runTold(ctx, b.say, dir, "write the image", "mkfs.ext4", "-q", "-F", "-L", "root", "-m", "0",
		"-i", "65536", "-E", "lazy_itable_init=1", "-d", rootTree, name, rootSize)
}

// debootstrap is the command line that fills a tree. Mirrors of archived
// releases have long expired signatures.
func debootstrap(m mirrors, tree, variant string, packages []string, options ...string) []string {
	argv := []string{
		"mmdebstrap", "--variant=" + variant, "--include=" + strings.Join(packages, ","),
		`--aptopt=Acquire::Check-Valid-Until "false"`,
		"--dpkgopt=path-exclude=/usr/share/man/*",
		"--dpkgopt=path-exclude=/usr/share/doc/*",
		"--dpkgopt=path-exclude=/usr/share/locale/*",
	}
	if len(m.lines) == 0 { // mmdebstrap's own search for the keyring needs gpg
		argv = append(argv, "--keyring="+computer.DebianKeyring)
	}
	return slices.Concat(argv, options, []string{m.suite, tree}, m.lines)
}

// adapt turns a plain Debian into the root of all machines: nothing in it
// belongs to one of them, or to the computer that it was made on.
func adapt(tree string) error {
	root, err := os.OpenRoot(tree)
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // only read from
	var errs []error
	for _, f := range rootFiles() {
		errs = append(errs, root.MkdirAll(filepath.Dir(f.path), 0o755),
			root.WriteFile(f.path, []byte(f.data), 0o644), root.Chmod(f.path, fs.FileMode(f.mode)))
	}
	links := map[string]string{"ctrl-alt-del.target": "/lib/systemd/system/poweroff.target"}
	for _, unit := range rootMasks() {
		links[unit] = "/dev/null"
	}
	for unit, target := range links {
		path := "etc/systemd/system/" + unit
		errs = append(errs, removeIn(root, path), root.Symlink(target, path))
	}
	for _, path := range []string{
		"etc/apt/sources.list", "etc/resolv.conf", "etc/hostname", "etc/machine-id", "var/lib/dbus/machine-id",
		"etc/ssh/ssh_host_rsa_key", "etc/ssh/ssh_host_rsa_key.pub",
		"etc/ssh/ssh_host_ecdsa_key", "etc/ssh/ssh_host_ecdsa_key.pub",
		"etc/ssh/ssh_host_ed25519_key", "etc/ssh/ssh_host_ed25519_key.pub",
	} {
		errs = append(errs, removeIn(root, path))
	}
	for _, dir := range []string{"var/lib/apt/lists", "var/cache/apt", "var/log/journal"} {
		errs = append(errs, root.RemoveAll(dir), root.MkdirAll(dir, 0o755))
	}
	return errors.Join(errs...)
}

func removeIn(root *os.Root, path string) error {
	if err := root.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
