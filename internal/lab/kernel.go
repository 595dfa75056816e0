// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/system/computer"
)

// kernelConfig is what the machines' kernel has beyond the smallest possible
// one. IPVS, nftables, bridge netfilter and VXLAN are modules, as in distributions.
//
//go:embed uml-6.12.config
var kernelConfig string

//go:embed uml-small.config
var smallConfig string

const (
	// sourcePackage is Debian's package of the kernel's source.
	sourcePackage = "linux-source-6.12"
	// defaultRegisterBytes is the source's buffer for a process' registers. It fits AVX-512, but not AMX.
	defaultRegisterBytes = 2696

	kernelFile = "linux"
	// modulesFile is a tar of /lib/modules: the modules, and the list of what is built in,
	// so that modprobe of that succeeds as it does on a distribution's kernel.
	modulesFile = "modules.tar"
	// kernelNeed: the unpacked source and its objects took 2.0 GiB on 2026-11-20.
	kernelNeed = 2500 << 20
	// kernelRecipe changes when kernelBuild.build does something else.
	kernelRecipe = "4"
)

// kernelBuild is the input of a kernel for User Mode Linux.
type kernelBuild struct {
	small         bool
	registerBytes int     // of this computer
	mirrors       mirrors // of this computer
	say           func(string)
}

// umlKernel returns the cache directory of a kernel, and builds it if necessary. A full kernel that
// is in the cache serves instead of a small one.
func umlKernel(ctx context.Context, c cache, small bool, m mirrors, say func(string)) (string, error) {
	registers, err := computer.RegisterBytes()
	if err != nil {
		return "", err
	}
	b := kernelBuild{registerBytes: registers, mirrors: m, say: say}
	b.small = small && !c.has(b.product())
	return c.get(ctx, b.product(), say)
}

func (b kernelBuild) product() product {
	p := product{kind: "kernel", key: keyOf(kernelRecipe, b.config(), fmt.Sprint(b.changes())), need: kernelNeed, make: b.build}
	if b.small {
		p.kind = "kernel.small"
	}
	return p
}

func (b kernelBuild) config() string {
	config := kernelConfig
	if b.small {
		config += smallConfig
	}
	if b.registerBytes > defaultRegisterBytes { // each stack holds several copies of them
		config += "CONFIG_KERNEL_STACK_ORDER=4\n"
	}
	return config
}

func (b kernelBuild) changes() []sourceChange {
	if b.registerBytes <= defaultRegisterBytes {
		return sourceChanges
	}
	const size = "DEFINE_LONGS(HOST_FP_SIZE, %d)"
	return append(slices.Clone(sourceChanges), sourceChange{"arch/x86/um/user-offsets.c", fmt.Sprintf(size, defaultRegisterBytes), fmt.Sprintf(size, b.registerBytes)})
}

// build leaves only the kernel and its modules in dir.
func (b kernelBuild) build(ctx context.Context, dir string) error {
	if err := b.unpack(ctx, dir); err != nil {
		return err
	}
	tree := filepath.Join(dir, sourcePackage)
	for _, c := range b.changes() {
		if err := replaceOnce(filepath.Join(tree, c.file), c.before, c.after); err != nil {
			return err
		}
	}
	if err := b.compile(ctx, tree); err != nil {
		return err
	}
	if err := takeKernel(tree, dir); err != nil {
		return fmt.Errorf("take the kernel out of its tree: %w", err)
	}
	return os.RemoveAll(tree)
}

// unpack takes the source from Debian's archive, as other distributions have no package of this version.
func (b kernelBuild) unpack(ctx context.Context, dir string) error {
	packages := filepath.Join(dir, "packages")
	download := debootstrap(b.mirrors.of(stableSuite), packages, "extract", []string{sourcePackage})
	if err := runTold(ctx, b.say, dir, "download the source", download...); err != nil {
		return err
	}
	if err := runTold(ctx, b.say, dir, "unpack the source", "tar", "-xf", filepath.Join(packages, "usr/src", sourcePackage+".tar.xz")); err != nil {
		return err
	}
	return os.RemoveAll(packages)
}

func (b kernelBuild) compile(ctx context.Context, tree string) error {
	if err := os.WriteFile(filepath.Join(tree, "lab.config"), []byte(b.config()), 0o644); err != nil {
		return err
	}
	// Of several lines for one option, the last counts.
	const configure = "make ARCH=um allnoconfig && cat lab.config >>.config && make ARCH=um olddefconfig"
	if err := runTold(ctx, b.say, tree, "configure", "sh", "-c", configure); err != nil {
		return err
	}
	lines := 2300
	if b.small {
		lines = 1570
	}
	return runCounted(ctx, b.say, tree, "compile", lines, "make", "ARCH=um", "-j"+strconv.Itoa(runtime.NumCPU()), kernelFile, "modules")
}

// takeKernel moves out of the built tree what a lab needs.
func takeKernel(tree, dir string) error {
	release, err := os.ReadFile(filepath.Join(tree, "include/config/kernel.release"))
	if err != nil {
		return err
	}
	order, err := os.ReadFile(filepath.Join(tree, "modules.order"))
	if err != nil {
		return err
	}
	names := []string{"modules.order", "modules.builtin", "modules.builtin.modinfo"}
	for object := range strings.FieldsSeq(string(order)) {
		names = append(names, strings.TrimSuffix(object, ".o")+".ko")
	}
	var files []file
	for _, name := range names {
		data, err := os.ReadFile(filepath.Join(tree, name))
		if err != nil {
			return err
		}
		files = append(files, file{path.Join("lib/modules", strings.TrimSpace(string(release)), name), 0o644, string(data)})
	}
	modules, err := archive(files)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, modulesFile), modules, 0o644),
		os.Rename(filepath.Join(tree, kernelFile), filepath.Join(dir, kernelFile)))
}
