// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/system/computer"
)

// qemu runs machines with Debian's kernel, which has what User Mode Linux lacks: a JIT compiler for eBPF, BTF and
// perf events. Without KVM it emulates them.
type qemu struct{ signaled }

// qemuMonitor is the name of two pipes in the machine's directory, with .in and .out.
const qemuMonitor = "monitor"

// The files that boot a root image have its name with these endings.
const (
	kernelSuffix = ".vmlinuz"
	initrdSuffix = ".initrd"
)

// qemuArguments returns those of a machine with the kernel of an image, whose first disk is its root.
func qemuArguments(image string, memoryMiB int, kernel ...string) []string {
	accelerator, cpu := "tcg", "Nehalem" // emulated, newer vector instructions are slower than the code without them
	if computer.HasKVM() {
		accelerator, cpu = "kvm", "host"
	}
	return []string{
		"-nodefaults", "-no-user-config", "-display", "none", "-machine", "pc,accel=" + accelerator, "-cpu", cpu, "-m", strconv.Itoa(memoryMiB),
		"-kernel", image + kernelSuffix, "-initrd", image + initrdSuffix,
		// See umlArguments for highres.
		"-append", "root=/dev/vda rw console=ttyS0 quiet mitigations=off highres=off init_on_alloc=0 " + strings.Join(kernel, " "),
		"-device", "virtio-rng-pci", "-serial", "stdio",
	}
}

func (qemu) Start(ctx context.Context, m launch) (Process, error) {
	if _, err := os.Stat(filepath.Join(m.Dir, diskFile)); err != nil {
		if err := createEmulated(ctx, m); err != nil {
			return Process{}, err
		}
	}
	for _, suffix := range []string{kernelSuffix, initrdSuffix} {
		_ = os.Link(filepath.Join(m.Dir, suffix[1:]), m.Base+suffix) // only labs of release 95cfafc5 have them there
	}
	cmd := exec.Command(emulator, append(qemuArguments(m.Base, m.MemoryMiB, append(m.kernelArguments(), "init=/boot/init")...),
		"-drive", "if=virtio,format=qcow2,file="+diskFile,
		"-drive", "if=virtio,format=raw,readonly=on,file="+seedFile,
		"-nic", "tap,model=virtio-net-pci,script=no,downscript=no,ifname="+m.Tap+",mac="+m.MAC,
		"-monitor", "pipe:"+qemuMonitor)...)
	return m.start(cmd)
}

// createEmulated fills a machine's directory. The disk is last, and shows that it is complete.
func createEmulated(ctx context.Context, m launch) error {
	for _, end := range []string{".in", ".out"} {
		if err := unix.Mkfifo(filepath.Join(m.Dir, qemuMonitor+end), 0o600); err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("create the pipe of QEMU's monitor: %w", err)
		}
	}
	_, err := output(ctx, "qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", m.Base, filepath.Join(m.Dir, diskFile))
	return err
}

func (q qemu) PowerOff(_ context.Context, m launch, p Process) error {
	if err := q.Resume(p); err != nil {
		return err
	}
	monitor, err := os.OpenFile(filepath.Join(m.Dir, qemuMonitor+".in"), os.O_WRONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	_, err = io.WriteString(monitor, "system_powerdown\n")
	return errors.Join(err, monitor.Close())
}
