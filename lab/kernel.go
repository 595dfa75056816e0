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
	"strconv"
	"strings"
)

// kernelConfig is what the machines' kernel has beyond the smallest possible
// one. IPVS, nftables, bridge netfilter and VXLAN are modules, as in distributions.
//
//go:embed uml-6.12.config
var kernelConfig string

const (
	kernelFile = "linux"
	// modulesFile is a tar of /lib/modules: the modules, and the list of what is built in,
	// so that modprobe of that succeeds as it does on a distribution's kernel.
	modulesFile = "modules.tar"
	// kernelNeed: the unpacked source and its objects took 2.0 GiB on 2026-11-20.
	kernelNeed = 2500 << 20
	// kernelRecipe changes when buildKernel does something else.
	kernelRecipe = "3"
)

func kernelProduct(version string, say func(string)) product {
	return product{
		kind: "kernel",
		key:  keyOf(kernelRecipe, version, kernelConfig, fmt.Sprint(sourceChanges)),
		need: kernelNeed,
		make: func(ctx context.Context, dir string) error { return buildKernel(ctx, dir, say) },
	}
}

// buildKernel leaves only the kernel and its modules in dir.
func buildKernel(ctx context.Context, dir string, say func(string)) error {
	fragment := filepath.Join(dir, "fragment.config")
	if err := os.WriteFile(fragment, []byte(kernelConfig), 0o644); err != nil {
		return err
	}
	tree := filepath.Join(dir, sourcePackage)
	source := "/usr/src/" + sourcePackage + ".tar.xz"
	if err := runTold(ctx, say, dir, "unpack the source", "tar", "-xf", source); err != nil {
		return err
	}
	for _, c := range sourceChanges {
		if err := replaceOnce(filepath.Join(tree, c.file), c.before, c.after); err != nil {
			return err
		}
	}
	if err := compileKernel(ctx, tree, fragment, say); err != nil {
		return err
	}
	if err := takeKernel(tree, dir); err != nil {
		return fmt.Errorf("take the kernel out of its tree: %w", err)
	}
	say("remove the source tree")
	return errors.Join(os.RemoveAll(tree), os.Remove(fragment))
}

func compileKernel(ctx context.Context, tree, fragment string, say func(string)) error {
	jobs := "-j" + strconv.Itoa(runtime.NumCPU())
	for _, step := range []struct {
		what string
		argv []string
	}{
		{"make the smallest configuration", []string{"make", "ARCH=um", "allnoconfig"}},
		{"add the lab's configuration", []string{"scripts/kconfig/merge_config.sh", "-m", ".config", fragment}},
		{"complete the configuration", []string{"make", "ARCH=um", "olddefconfig"}},
		{"compile", []string{"make", "ARCH=um", jobs, kernelFile, "modules"}},
	} {
		if err := runTold(ctx, say, tree, step.what, step.argv...); err != nil {
			return err
		}
	}
	return nil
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
