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
)

// qemu emulates machines with Debian's kernel, which has what User Mode Linux lacks: a JIT compiler for eBPF, BTF and
// perf events. It does not use KVM.
type qemu struct{ signaled }

// qemuMonitor is the name of two pipes in the machine's directory, with .in and .out.
const qemuMonitor = "monitor"

func (qemu) Start(ctx context.Context, m launch) (Process, error) {
	if _, err := os.Stat(filepath.Join(m.Dir, diskFile)); err != nil {
		if err := createEmulated(ctx, m); err != nil {
			return Process{}, err
		}
	}
	cmd := exec.Command(emulator,
		"-nodefaults", "-no-user-config", "-display", "none", "-machine", "pc,accel=tcg", "-m", strconv.Itoa(m.MemoryMiB),
		"-cpu", "Nehalem", // newer vector instructions are slower than the code without them
		"-kernel", "vmlinuz", "-initrd", "initrd",
		// See umlArguments for highres.
		"-append", "root=/dev/vda rw init=/boot/init console=ttyS0 quiet mitigations=off highres=off init_on_alloc=0 "+strings.Join(m.kernelArguments(), " "),
		"-drive", "if=virtio,format=qcow2,file="+diskFile,
		"-drive", "if=virtio,format=raw,readonly=on,file="+seedFile,
		"-nic", "tap,model=virtio-net-pci,script=no,downscript=no,ifname="+m.Tap+",mac="+m.MAC,
		"-device", "virtio-rng-pci", "-serial", "stdio", "-monitor", "pipe:"+qemuMonitor)
	return m.start(cmd)
}

// createEmulated fills a machine's directory. The disk is last, and shows that it is complete.
func createEmulated(ctx context.Context, m launch) error {
	for _, program := range []string{emulator, "qemu-img"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%w: run apt-get install --yes %s", err, strings.Join(EmulatorPackages(), " "))
		}
	}
	for _, end := range []string{".in", ".out"} {
		if err := unix.Mkfifo(filepath.Join(m.Dir, qemuMonitor+end), 0o600); err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("create the pipe of QEMU's monitor: %w", err)
		}
	}
	for _, name := range []string{"vmlinuz", "initrd"} {
		data, err := output(ctx, "debugfs", "-R", "cat /boot/"+name, m.Base)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(m.Dir, name), []byte(data), 0o600); err != nil {
			return err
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
