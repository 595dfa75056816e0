// SPDX-License-Identifier: Apache-2.0

package computer

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"unsafe"
)

// DriverVariable is the environment variable that selects the driver of new labs.
const DriverVariable = "MUSTER_LAB_DRIVER"

// BestDriver returns the driver that the environment selects, or else QEMU if KVM works.
func BestDriver() (Driver, error) {
	switch d := Driver(os.Getenv(DriverVariable)); {
	case d == UML || d == QEMU:
		return d, nil
	case d != "":
		return UML, fmt.Errorf("invalid $%s %q: set it to %s or %s, or unset it", DriverVariable, d, UML, QEMU)
	case HasKVM():
		return QEMU, nil
	}
	return UML, nil
}

// HasKVM reports whether this process can run an ordinary kernel with KVM.
func HasKVM() bool {
	cpuinfo, err := os.ReadFile("/proc/cpuinfo")
	return err == nil && hasVirtualization(string(cpuinfo)) && canCreateVM()
}

// hasVirtualization reports whether the processor has Intel's or AMD's extensions. Without them, /dev/kvm may belong to
// the module kvm_pvm, under which a kernel that was not built for it is slower than under emulation.
func hasVirtualization(cpuinfo string) bool {
	words := strings.Fields(cpuinfo)
	return slices.Contains(words, "vmx") || slices.Contains(words, "svm")
}

// canCreateVM tries the device, which also exists while another hypervisor has the processor's extensions.
func canCreateVM() bool {
	const createVM = 0xAE01 // KVM_CREATE_VM in linux/kvm.h
	kvm, err := os.OpenFile("/dev/kvm", os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer kvm.Close()
	for {
		vm, _, errno := syscall.Syscall(syscall.SYS_IOCTL, kvm.Fd(), createVM, 0)
		if errno != syscall.EINTR {
			return errno == 0 && syscall.Close(int(vm)) == nil
		}
	}
}

// SharedMemory is the directory in which User Mode Linux keeps the memory of its machines.
const SharedMemory = "/dev/shm"

// CheckLab returns all reasons, each with its remedy, why this computer cannot run machines that use
// memoryMiB together. It does not check the tools.
func CheckLab(d Driver, memoryMiB int) error {
	var errs []error
	if runtime.GOARCH != "amd64" {
		errs = append(errs, fmt.Errorf("the lab needs an x86-64 processor, and this one is %s: use another computer, or your own machines (`muster help tutorial`)", runtime.GOARCH))
	}
	errs = append(errs, CheckPrivileges(), checkTun())
	if d == UML {
		errs = append(errs, checkSharedMemory(SharedMemory, memoryMiB))
	}
	if d == UML && runtime.GOARCH == "amd64" {
		_, err := RegisterBytes()
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func checkTun() error {
	tun, err := os.OpenFile("/dev/net/tun", os.O_RDWR, 0)
	switch {
	case err == nil:
		return tun.Close()
	case errors.Is(err, os.ErrPermission) && os.Geteuid() != 0:
		return nil // CheckPrivileges has the remedy
	}
	return fmt.Errorf("the machines need tap devices: %w: run `modprobe tun`, or start the container with --device /dev/net/tun", err)
}

func checkSharedMemory(dir string, needMiB int) error {
	const tmpfsMagic = 0x01021994 // linux/magic.h
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil || fs.Type != tmpfsMagic {
		return fmt.Errorf("%s is not a tmpfs, which the machines need for their memory: run `mount -t tmpfs tmpfs %[1]s`", dir)
	}
	var errs []error
	if fs.Flags&syscall.MS_NOEXEC != 0 {
		errs = append(errs, fmt.Errorf("%s is mounted noexec, and the machines run code from it: run `mount -o remount,exec %[1]s`", dir))
	}
	// A tmpfs without a limit reports no blocks.
	if size := int(fs.Blocks * uint64(fs.Bsize) >> 20); fs.Blocks > 0 && size < needMiB {
		errs = append(errs, fmt.Errorf("%s has %d MiB, and the machines need at least %d for their memory: run `mount -o remount,size=75%% %[1]s`", dir, size, needMiB))
	}
	return errors.Join(errs...)
}

// RegisterBytes returns the size of the processor's extended registers as ptrace transfers them, or 0 if it has none.
// The kernel refuses to set them from a smaller buffer (xstateregs_set in arch/x86/kernel/fpu/regset.c).
func RegisterBytes() (int, error) {
	runtime.LockOSThread() // the tracer is the thread that starts the process
	defer runtime.UnlockOSThread()
	child := exec.Command("/proc/self/exe") // stops before its first instruction
	child.SysProcAttr = &syscall.SysProcAttr{Ptrace: true}
	if err := child.Start(); err != nil {
		return 0, fmt.Errorf("without KVM the machines need ptrace: %w: set kernel.yama.ptrace_scope below 3, or start the container with --privileged", err)
	}
	defer func() {
		_ = child.Process.Kill()
		_ = child.Wait() // reports the signal
	}()
	if _, err := syscall.Wait4(child.Process.Pid, nil, 0, nil); err != nil {
		return 0, fmt.Errorf("wait for a traced process: %w", err)
	}
	const xstate = 0x202 // NT_X86_XSTATE in linux/elf.h
	buffer := make([]byte, 1<<16)
	vector := syscall.Iovec{Base: &buffer[0]}
	vector.SetLen(len(buffer))
	_, _, errno := syscall.Syscall6(syscall.SYS_PTRACE, syscall.PTRACE_GETREGSET, uintptr(child.Process.Pid), xstate, uintptr(unsafe.Pointer(&vector)), 0, 0)
	switch errno {
	case 0:
		return int(vector.Len), nil
	case syscall.ENODEV:
		return 0, nil
	}
	return 0, fmt.Errorf("read the registers of a traced process: %w: set $%s to %s", errno, DriverVariable, QEMU)
}
