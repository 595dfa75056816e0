// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"strings"
)

// sourceChange replaces a text that is in a file of the kernel's source once.
type sourceChange struct{ file, before, after string }

const (
	userspaceSource = "arch/um/os-Linux/skas/process.c"
	faultSource     = "arch/um/kernel/trap.c"
	mainSource      = "arch/um/os-Linux/main.c"
	vdsoSource      = "arch/x86/um/vdso/um_vdso.c"
	vdsoPageSource  = "arch/x86/um/vdso/vma.c"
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

// sharedClock is at the end of the vDSO's page. The kernel's clock source counts the host's monotonic
// clock in units of 256 ns (TIMER_MULTIPLIER), and the fields convert that as timekeeping_cycles_to_ns does.
const sharedClock = `typedef int gettime_fn(clockid_t, struct __kernel_old_timespec *);
struct shared_clock {
	u64 sequence; /* odd during an update */
	gettime_fn *host_gettime;
	u64 cycles, mult, shift, fraction;
	u64 base[2]; /* in ns, by CLOCK_REALTIME and CLOCK_MONOTONIC */
};
#define CLOCK_OFFSET (4096 - sizeof(struct shared_clock))
`

// publishClock is called by the kernel whenever it has advanced or set its clock.
const publishClock = `#include <linux/timekeeper_internal.h>
` + sharedClock + `
extern void *host_vdso_gettime;
static volatile struct shared_clock *shared_clock;

void update_vsyscall(struct timekeeper *tk)
{
	volatile struct shared_clock *c = shared_clock;

	if (!c)
		return;
	c->sequence++;
	c->host_gettime = strcmp(tk->tkr_mono.clock->name, "timer") ? NULL : host_vdso_gettime;
	c->cycles = tk->tkr_mono.cycle_last;
	c->mult = tk->tkr_mono.mult;
	c->shift = tk->tkr_mono.shift;
	c->fraction = tk->tkr_mono.xtime_nsec;
	c->base[CLOCK_REALTIME] = tk->xtime_sec * NSEC_PER_SEC;
	c->base[CLOCK_MONOTONIC] = tk->tkr_mono.base;
	c->sequence++;
}

void update_vsyscall_tz(void) {}
`

// readClock calls the host's vDSO, which stays mapped above the addresses of the machine's programs. If that
// makes a system call, the answer is the machine's uptime, which is less than the host's and fails the range check.
const readClock = sharedClock + `
static bool read_clock(clockid_t id, struct __kernel_old_timespec *ts)
{
	const volatile struct shared_clock *c;
	struct __kernel_old_timespec host;
	gettime_fn *host_gettime;
	u64 here, sequence, delta, ns;

	asm("lea (%%rip), %0" : "=r" (here));
	c = (void *)((here & ~4095UL) + CLOCK_OFFSET);
	sequence = c->sequence;
	host_gettime = c->host_gettime;
	if ((id != CLOCK_REALTIME && id != CLOCK_MONOTONIC) || !host_gettime ||
	    host_gettime(CLOCK_MONOTONIC, &host))
		return false;
	delta = (host.tv_sec * NSEC_PER_SEC + host.tv_nsec) / 256 - c->cycles;
	ns = c->base[id] + ((delta * c->mult + c->fraction) >> c->shift);
	if (delta >> 31 || sequence & 1 || sequence != c->sequence)
		return false;
	ts->tv_sec = ns / NSEC_PER_SEC;
	ts->tv_nsec = ns % NSEC_PER_SEC;
	return true;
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
	// Without this option, memcmp compares those registers byte by byte.
	{"arch/x86/um/Kconfig", "select DCACHE_WORD_ACCESS", "select DCACHE_WORD_ACCESS\n\tselect HAVE_EFFICIENT_UNALIGNED_ACCESS"},
	// UML's vDSO reads the clock by a system call, and these are three quarters of all calls
	// of a control plane. So programs compute the time themselves, as on other architectures.
	{"arch/um/Kconfig", "select GENERIC_IRQ_SHOW", "select GENERIC_IRQ_SHOW\n\tselect GENERIC_TIME_VSYSCALL"},
	{mainSource, "long elf_aux_hwcap;", "#include <dlfcn.h>\nvoid *host_vdso_gettime;\nlong elf_aux_hwcap;"},
	{mainSource, "	change_sig(SIGPIPE, 0);\n", `	void *vdso = dlopen("linux-vdso.so.1", RTLD_LAZY | RTLD_NOLOAD);
	if (vdso)
		host_vdso_gettime = dlsym(vdso, "__vdso_clock_gettime");
	change_sig(SIGPIPE, 0);
`},
	{vdsoPageSource, "static struct page **vdsop;\n", "static struct page **vdsop;\n" + publishClock},
	{vdsoPageSource, "	*vdsop = um_vdso;\n", `	*vdsop = um_vdso;
	BUG_ON(vdso_end - vdso_start > CLOCK_OFFSET);
	shared_clock = memset(page_address(um_vdso) + CLOCK_OFFSET, 0, sizeof(*shared_clock));
`},
	{vdsoSource, "/* workaround for -Wmissing-prototypes warnings */", readClock},
	{vdsoSource, "struct __kernel_old_timespec *ts)\n{\n	long ret;\n", `struct __kernel_old_timespec *ts)
{
	long ret;

	if (read_clock(clock, ts))
		return 0;
`},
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
