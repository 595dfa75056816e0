// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/system/computer"
)

// uml runs machines as User Mode Linux: the kernel is an ordinary process and
// each program in the machine is a traced child of it.
type uml struct{ signaled }

// umlMemory is where Linux has its shared memory. UML maps the machine's
// memory from a file; on a disk, every page written would go to that disk.
const umlMemory = computer.SharedMemory

// umlSockets is the directory of the management consoles, relative to the
// machine's directory: a socket's whole path must fit into 108 bytes.
const umlSockets = "uml"

// umlArguments is the machine's command line. The image's path is
// relative because the absolute one may hold commas and spaces.
func umlArguments(m launch) ([]string, error) {
	base, err := filepath.Rel(m.Dir, m.Base)
	if err != nil {
		return nil, err
	}
	return append([]string{
		"umid=" + m.Name,
		"uml_dir=" + umlSockets,
		"mem=" + strconv.Itoa(m.MemoryMiB) + "M",
		"ubd0=" + diskFile + "," + base,
		"ubd1r=" + seedFile,
		"root=/dev/ubda", "rw",
		"init=" + guestInit,
		// Without gro large segments are dropped and transfers hang.
		"vec0:transport=tap,ifname=" + m.Tap + ",depth=128,gro=1,mac=" + m.MAC,
		"con=null", "con0=null,fd:1", "ssl=null",
		// With timers of a microsecond's resolution, the monitor thread of each Go
		// program (runtime.sysmon) wakes up hundreds of times a second, which took five
		// times as much of a machine as etcd and the API server themselves.
		"highres=off",
		"systemd.show_status=0",
		// Drivers are built in, but a machine has only the devices that it made.
		"dummy.numdummies=0", "fb_tunnels=none",
	}, m.kernelArguments()...), nil
}

func (uml) Start(ctx context.Context, m launch) (Process, error) {
	if err := ctx.Err(); err != nil {
		return Process{}, context.Cause(ctx)
	}
	if err := os.MkdirAll(filepath.Join(m.Dir, umlSockets), 0o700); err != nil {
		return Process{}, err
	}
	// A machine that was killed leaves its directory, and the next one would
	// take a random name in its place.
	if err := os.RemoveAll(filepath.Join(m.Dir, umlSockets, m.Name)); err != nil {
		return Process{}, err
	}
	arguments, err := umlArguments(m)
	if err != nil {
		return Process{}, err
	}
	cmd := exec.Command(m.Kernel, arguments...)
	cmd.Env = []string{"TMPDIR=" + umlMemory, "PATH=/usr/sbin:/usr/bin:/sbin:/bin"}
	return m.start(cmd)
}

func (uml) PowerOff(ctx context.Context, m launch, p Process) error {
	if err := p.signal(unix.SIGCONT); err != nil {
		return err
	}
	// ctrl-alt-del: the image's systemd takes it for the power button.
	return mconsole(ctx, filepath.Join(m.Dir, umlSockets, m.Name, "mconsole"), "cad")
}
