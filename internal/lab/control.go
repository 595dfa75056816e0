// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/poll"
)

const (
	// bootWithin limits the time from a machine's start to its sshd: 3 s on an
	// idle computer, and half a minute for a dozen at once on two processors.
	bootWithin = 8 * time.Minute
	// powerOffWithin bounds a clean shutdown; the image gives each unit 15 s.
	powerOffWithin = 5 * time.Minute
)

// awaitBoot waits until a machine answers by SSH.
func (l *Lab) awaitBoot(ctx context.Context, m machineRecord, say func(string)) error {
	ctx, cancel := context.WithTimeoutCause(ctx, bootWithin, fmt.Errorf("not within %v", bootWithin))
	defer cancel()
	say("waiting for SSH")
	if err := l.WaitSSH(ctx, m.Name); err != nil {
		return err
	}
	say("up at " + m.Address.String())
	return nil
}

// start starts a machine unless it is running.
func (l *Lab) start(ctx context.Context, ns netns.NsHandle, m machineRecord) error {
	path := l.dir.machine(m.Name, processFile)
	p, err := loadProcess(path)
	if err != nil {
		return err
	}
	state, err := p.State()
	if err != nil || state == Running {
		return err
	}
	if state == Paused {
		return l.driverOf(m).Resume(p)
	}
	if err := l.reap(ctx, ns, m); err != nil {
		return err
	}
	core := m.Core
	if l.record.systemOf(m).qemu { // QEMU does not suffer from being moved
		core = -1
	}
	err = onThread(ns, core, func() error {
		p, err = l.driverOf(m).Start(ctx, l.launch(m))
		return err
	})
	if err != nil {
		return err
	}
	if err := p.save(path); err != nil {
		return errors.Join(err, l.driverOf(m).Kill(ctx, p))
	}
	return nil
}

// reap kills processes that a dead machine left in the namespace: those whose
// working directory is the machine's. Two machines on one disk would destroy it.
func (l *Lab) reap(ctx context.Context, ns netns.NsHandle, m machineRecord) error {
	all, err := processesIn(ns)
	if err != nil {
		return err
	}
	for _, p := range all {
		cwd, err := os.Readlink(fmt.Sprintf("/proc/%d/cwd", p.PID))
		if err != nil || cwd != l.dir.machine(m.Name) {
			continue
		}
		if err := errors.Join(p.signal(unix.SIGKILL), p.wait(ctx)); err != nil {
			return err
		}
	}
	return nil
}

func (l *Lab) launch(m machineRecord) launch {
	gateway := netip.MustParseAddr(gatewayAddress)
	return launch{
		Name: m.Name, Dir: l.dir.machine(m.Name), Kernel: l.dir.path(kernelFile), Base: l.dir.path(m.system().image()), Console: l.dir.machine(m.Name, consoleFile),
		System: l.record.systemOf(m), MemoryMiB: m.MemoryMiB, Tap: tapOf(m.Address), MAC: macOf(m.Address), Gateway: gateway,
		Address:  netip.PrefixFrom(m.Address, netip.MustParsePrefix(networkPrefix).Bits()),
		Address6: netip.PrefixFrom(address6Of(m.Address), netip.MustParsePrefix(networkPrefix6).Bits()),
		Gateway6: address6Of(gateway),
	}
}

// onMachine runs f with the machine's process, one such call at a time per
// machine.
func (l *Lab) onMachine(ctx context.Context, name, verb string, f func(machineRecord, Process) error) error {
	fail := func(err error) error { return fmt.Errorf("lab %s: %s %s: %w", l.record.Name, verb, name, err) }
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	unlockLab, err := lock(ctx, lockOf(l.dir), shared, func() {})
	if err != nil {
		return fail(err)
	}
	defer unlockLab() //nolint:errcheck // the lock ends with its descriptor either way
	unlock, err := lock(ctx, l.dir.machine(name, ".lock"), alone, func() {})
	if err != nil {
		return fail(err)
	}
	defer unlock() //nolint:errcheck // as above
	p, err := loadProcess(l.dir.machine(name, processFile))
	if err == nil {
		err = f(m, p)
	}
	if err != nil {
		return fail(err)
	}
	return nil
}

// withNamespace runs f with the lab's namespace.
func (l *Lab) withNamespace(f func(netns.NsHandle) error) error {
	ns, err := openNamespace(l.Namespace())
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: run \"muster lab up --name %s\"", err, l.record.Name)
	}
	if err != nil {
		return err
	}
	return errors.Join(f(ns), ns.Close())
}

// Start starts a stopped machine, or resumes a paused one, and waits for SSH.
func (l *Lab) Start(ctx context.Context, name string) error {
	var machine machineRecord
	err := l.onMachine(ctx, name, "start", func(m machineRecord, _ Process) error {
		machine = m
		return l.withNamespace(func(ns netns.NsHandle) error { return l.start(ctx, ns, m) })
	})
	if err != nil {
		return err
	}
	return l.awaitBoot(ctx, machine, func(string) {})
}

// Stop shuts a machine down as its power button does and waits for its end.
func (l *Lab) Stop(ctx context.Context, name string) error {
	return l.onMachine(ctx, name, "stop", func(m machineRecord, p Process) error {
		if state, err := p.State(); err != nil || state == Stopped {
			return err
		}
		ctx, cancel := context.WithTimeoutCause(ctx, powerOffWithin, fmt.Errorf("not within %v: kill it", powerOffWithin))
		defer cancel()
		if err := l.driverOf(m).PowerOff(ctx, l.launch(m), p); err != nil {
			return err
		}
		return p.wait(ctx)
	})
}

// Kill switches a machine off: data that it has not synced is lost.
func (l *Lab) Kill(ctx context.Context, name string) error {
	return l.onMachine(ctx, name, "kill", func(m machineRecord, p Process) error {
		if err := l.driverOf(m).Kill(ctx, p); err != nil {
			return err
		}
		return l.withNamespace(func(ns netns.NsHandle) error { return l.reap(ctx, ns, m) })
	})
}

// Erase switches a machine off and removes its disk. The next start is the first boot
// of a new one, as after a disk was exchanged.
func (l *Lab) Erase(ctx context.Context, name string) error {
	if err := l.Kill(ctx, name); err != nil {
		return err
	}
	return l.onMachine(ctx, name, "erase", func(machineRecord, Process) error { return os.Remove(l.dir.machine(name, diskFile)) })
}

// Pause freezes a machine without loss of data.
func (l *Lab) Pause(ctx context.Context, name string) error {
	return l.onMachine(ctx, name, "pause", func(m machineRecord, p Process) error { return l.driverOf(m).Pause(ctx, p) })
}

// Resume continues a paused machine.
func (l *Lab) Resume(ctx context.Context, name string) error {
	return l.onMachine(ctx, name, "resume", func(m machineRecord, p Process) error { return l.driverOf(m).Resume(p) })
}

// Cut disconnects a machine from the lab's network.
func (l *Lab) Cut(ctx context.Context, name string) error { return l.plug(ctx, name, "cut", false) }

// Mend connects it again.
func (l *Lab) Mend(ctx context.Context, name string) error { return l.plug(ctx, name, "mend", true) }

func (l *Lab) plug(ctx context.Context, name, verb string, in bool) error {
	return l.onMachine(ctx, name, verb, func(m machineRecord, _ Process) error {
		return l.withNamespace(func(ns netns.NsHandle) error {
			n, err := openNetwork(ns)
			if err != nil {
				return err
			}
			defer n.close()
			return n.plug(tapOf(m.Address), in)
		})
	})
}

// Dial connects to an address of the lab's network from this computer, which is no part
// of the cluster and has the address 10.77.0.1 there.
func (l *Lab) Dial(ctx context.Context, address string) (conn net.Conn, err error) {
	err = l.withNamespace(func(ns netns.NsHandle) error {
		return onThread(ns, -1, func() error {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
			return err
		})
	})
	return conn, err
}

// Listen accepts connections from the machines and their pods at an address of this computer in the
// lab's network: 10.77.0.1 and a port.
func (l *Lab) Listen(ctx context.Context, address string) (listener net.Listener, err error) {
	err = l.withNamespace(func(ns netns.NsHandle) error {
		return onThread(ns, -1, func() error {
			listener, err = new(net.ListenConfig).Listen(ctx, "tcp", address)
			return err
		})
	})
	return listener, err
}

// Reboot restarts a machine from inside and waits until SSH answers in the new
// boot.
func (l *Lab) Reboot(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, powerOffWithin+bootWithin, fmt.Errorf("not within %v", powerOffWithin+bootWithin))
	defer cancel()
	before, err := l.bootID(ctx, name)
	if err != nil {
		return fmt.Errorf("lab %s: reboot: %w", l.record.Name, err)
	}
	// The connection may end before the command does.
	var gone *ssh.ExitMissingError
	if _, err := l.Run(ctx, name, "systemctl reboot"); err != nil && !errors.As(err, &gone) {
		return fmt.Errorf("lab %s: reboot: %w", l.record.Name, err)
	}
	for {
		// Before and during the shutdown this returns the old boot ID or an
		// error. Both mean to wait.
		if now, err := l.bootID(ctx, name); err == nil && now != before {
			return nil
		}
		if !poll.Sleep(ctx, sshRetry) {
			return fmt.Errorf("lab %s: reboot %s: %w: see %s", l.record.Name, name, context.Cause(ctx), l.dir.machine(name, consoleFile))
		}
	}
}

func (l *Lab) bootID(ctx context.Context, name string) (string, error) {
	out, err := l.Run(ctx, name, "cat /proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(out), err
}
