// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"net/netip"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// driver runs machines of one kind. Its methods identify a machine by the process
// that Start returned, and do nothing if that has ended.
type driver interface {
	// Start boots a machine and returns when its process runs. It inherits the
	// calling thread's network namespace and processor.
	Start(ctx context.Context, m launch) (Process, error)
	// PowerOff presses the power button: the machine's systemd shuts it down.
	PowerOff(ctx context.Context, m launch, p Process) error
	// Kill switches the machine off.
	Kill(ctx context.Context, p Process) error
	// Pause freezes the machine.
	Pause(ctx context.Context, p Process) error
	// Resume continues a paused machine.
	Resume(p Process) error
}

// launch describes a machine for a driver.
type launch struct {
	Name      string
	Dir       string // the machine's own directory: seed.tar is in it, the disk goes there
	Kernel    string // path
	Base      string // path of the root image that the disk is based on, read only
	Console   string // file that the machine's console is appended to
	System    system
	MemoryMiB int
	Tap       string // device on the lab's bridge
	MAC       string
	Address   netip.Prefix
	Gateway   netip.Addr
	Address6  netip.Prefix
	Gateway6  netip.Addr
}

// Names in a machine's directory.
const (
	diskFile    = "disk.cow" // what the machine has changed of it
	seedFile    = "seed.tar" // files for the first boot
	consoleFile = "console.log"
	processFile = "process.json"
)

func (l *Lab) driverOf(m machineRecord) driver {
	if l.record.systemOf(m).qemu {
		return qemu{}
	}
	return l.driver
}

// kernelArguments are those of all drivers. Words that the kernel does not know stay in /proc/cmdline, where
// guest/init reads them.
func (m launch) kernelArguments() []string {
	args := append(m.System.kernelArguments(), "net.ifnames=0")
	if m.System.network != byInit {
		return args
	}
	return append(args,
		"muster.address="+m.Address.String(),
		"muster.gateway="+m.Gateway.String(),
		"muster.address6="+m.Address6.String(),
		"muster.gateway6="+m.Gateway6.String(),
	)
}

// start starts the machine's process in its directory.
func (m launch) start(cmd *exec.Cmd) (Process, error) {
	console, err := os.OpenFile(m.Console, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return Process{}, err
	}
	defer console.Close() //nolint:errcheck // the machine has its own descriptor
	cmd.Dir, cmd.Stdout, cmd.Stderr = m.Dir, console, console
	return startDetached(cmd)
}

// startDetached starts a process that outlives this one and that a Ctrl-C in
// this terminal does not reach.
func startDetached(cmd *exec.Cmd) (Process, error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return Process{}, err
	}
	p, err := identify(cmd.Process.Pid)
	go cmd.Wait() //nolint:errcheck // only so that it is no zombie while this process lives
	return p, err
}

// signaled is the part of a driver that needs only signals.
type signaled struct{}

func (signaled) Kill(ctx context.Context, p Process) error {
	if err := p.signal(unix.SIGKILL); err != nil {
		return err
	}
	return p.wait(ctx)
}

// Pause stops only the kernel's process. UML's traced children run into their
// next system call and wait there; a SIGSTOP of their own would reach the
// kernel as an unexpected signal and end the machine.
func (signaled) Pause(ctx context.Context, p Process) error { return p.stop(ctx) }

func (signaled) Resume(p Process) error { return p.signal(unix.SIGCONT) }
