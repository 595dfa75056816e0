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

// sourceChange replaces a text that is in a file of the kernel's source once.
type sourceChange struct{ file, before, after string }

const (
	userspaceSource = "arch/um/os-Linux/skas/process.c"
	faultSource     = "arch/um/kernel/trap.c"
)

// faultAround allocates the pages behind one that was written to. How many is a parameter
// of the kernel, for measurements of memory: /sys/module/kernel/parameters/fault_around.
const faultAround = `static unsigned int around = 8;
core_param(fault_around, around, uint, 0644);

static void fault_around(struct vm_area_struct *vma, unsigned long address)
{
	unsigned long end = min3(vma->vm_end, (address & PMD_MASK) + PMD_SIZE,
				 address + around * PAGE_SIZE);

	while ((address += PAGE_SIZE) < end) {
		if (!pte_none(*pte_offset_kernel(pmd_off(vma->vm_mm, address), address)))
			return;
		if (handle_mm_fault(vma, address, FAULT_FLAG_WRITE, NULL))
			return;
	}
}
`

var sourceChanges = []sourceChange{
	// The tap's descriptor must not survive the exec that is UML's reboot, or the
	// new kernel finds the device busy and has no network (Linux 6.12 to at least
	// 6.17).
	{"arch/um/drivers/vector_user.c", "open(PATH_NET_TUN, O_RDWR)", "open(PATH_NET_TUN, O_RDWR | O_CLOEXEC)"},
	// A process that is killed while it forks leaves a mark in place of the mappings that
	// were not copied (kernel/fork.c, dup_mmap). exit_mmap stops there; UML took it for a
	// pointer, and panicked.
	{"arch/um/kernel/tlb.c", "um_tlb_mark_sync(mm, vma->vm_start, vma->vm_end);", `if (xa_is_zero(vma))
			break;
		else
			um_tlb_mark_sync(mm, vma->vm_start, vma->vm_end);`},
	// A page fault takes 0.1 ms where page tables are emulated: the process stops, UML
	// maps the page, and the process stops again, for the host, when it uses the page.
	// So the host maps a few pages at once, and a process that writes to new memory gets
	// the pages behind it, too. That is a tenth of the time, and was the start of every
	// large program.
	{"arch/um/kernel/skas/stub.c", "MAP_SHARED | MAP_FIXED,", `MAP_SHARED | MAP_FIXED |
					    (sc->mem.length <= 32 * 4096 ? MAP_POPULATE : 0),`},
	{faultSource, "/*\n * Note this is constrained to return 0,", faultAround + "\n/*\n * Note this is constrained to return 0,"},
	{faultSource, "	} while (!pte_present(*pte));\n	err = 0;\n", `	} while (!pte_present(*pte));
	err = 0;
	if (is_user && is_write && vma_is_anonymous(vma))
		fault_around(vma, address & PAGE_MASK);
`},
	// UML sets a process' floating-point registers after every system call and
	// page fault. The host allocates and maps memory for that (xstateregs_set),
	// which was a quarter of all its work where page tables are emulated. So the
	// registers are set only where they are not what the process has: known_fp
	// holds what was last read from it.
	{userspaceSource, "int userspace_pid[NR_CPUS];", `int userspace_pid[NR_CPUS];

static struct { int pid; unsigned long fp[FP_SIZE]; } known_fp[256];
#define KNOWN_FP(pid) (&known_fp[(pid) % 256])`},
	{userspaceSource, "if (ptrace(PTRACE_SETOPTIONS, pid, NULL,", `KNOWN_FP(pid)->pid = 0;
	if (ptrace(PTRACE_SETOPTIONS, pid, NULL,`},
	{userspaceSource, "if (put_fp_registers(pid, regs->fp)) {", `if ((KNOWN_FP(pid)->pid != pid ||
		     memcmp(KNOWN_FP(pid)->fp, regs->fp, sizeof(known_fp[0].fp))) &&
		    put_fp_registers(pid, regs->fp)) {`},
	{userspaceSource, "UPT_SYSCALL_NR(regs) = -1; /* Assume", `KNOWN_FP(pid)->pid = pid;
		memcpy(KNOWN_FP(pid)->fp, regs->fp, sizeof(known_fp[0].fp));

		UPT_SYSCALL_NR(regs) = -1; /* Assume`},
}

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

func replaceOnce(path, before, after string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if n := strings.Count(string(data), before); n != 1 {
		return fmt.Errorf("change %s: %q is there %d times, not once: the lab's code does not fit this kernel version", path, before, n)
	}
	return os.WriteFile(path, []byte(strings.Replace(string(data), before, after, 1)), 0o644)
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
