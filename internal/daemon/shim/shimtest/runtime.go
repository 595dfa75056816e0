// SPDX-License-Identifier: Apache-2.0

// Package shimtest simulates what a shim works with: an OCI runtime, which
// creates containers that only have a PID namespace, and containerd. Test suites
// run with this runtime and with runc.
package shimtest

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// Runtime is the program fake-runc. It implements the part of runc's command line
// that shims use, with the messages and files of runc.
func Runtime(args []string) int {
	if args[0] == initName {
		return waitForReader(args[1:])
	}
	global := flag.NewFlagSet("runtime", flag.ContinueOnError)
	root := global.String("root", "", "")
	log := global.String("log", "", "")
	global.String("log-format", "", "")
	global.Bool("systemd-cgroup", false, "")
	err := global.Parse(args[1:])
	if err == nil {
		err = command(*root, global.Arg(0), global.Args())
	}
	if err == nil {
		return 0
	}
	line, _ := json.Marshal(map[string]string{"level": "error", "msg": err.Error()})
	os.WriteFile(*log, append(line, '\n'), 0o600) //nolint:errcheck // the exit status reports errors
	return 1
}

type flags struct {
	bundle, pidFile, console, process string
	id                                string
}

func command(root, name string, args []string) error {
	var f flags
	set := flag.NewFlagSet(name, flag.ContinueOnError)
	set.StringVar(&f.bundle, "bundle", "", "")
	set.StringVar(&f.pidFile, "pid-file", "", "")
	set.StringVar(&f.console, "console-socket", "", "")
	set.StringVar(&f.process, "process", "", "")
	set.String("resources", "", "")
	for _, flag := range []string{"detach", "force", "no-pivot", "no-new-keyring"} {
		set.Bool(flag, false, "")
	}
	if err := set.Parse(args[1:]); err != nil {
		return err
	}
	f.id = set.Arg(0)
	dir := filepath.Join(root, f.id)
	switch name {
	case "create":
		return create(dir, f)
	case "exec":
		return additional(dir, f)
	case "start":
		return errors.New("the shim must open exec.fifo")
	case "delete":
		if pid, err := initOf(dir); err == nil {
			unix.Kill(pid, unix.SIGKILL) //nolint:errcheck // it may have ended
		}
		if group, err := os.ReadFile(filepath.Join(dir, groupFile)); err == nil {
			if err := removeGroup(string(group)); err != nil {
				return err
			}
		}
		return os.RemoveAll(dir)
	case "pause", "resume", "update":
		_, err := initOf(dir)
		return err
	}
	return fmt.Errorf("no command %q", name)
}

// process has the used fields of the specification.
type process struct {
	Args     []string
	Env      []string
	Terminal bool
}

// groupFile contains the name of a container's cgroup.
const groupFile = "cgroup"

func create(dir string, f flags) error {
	var spec struct {
		Process process
		Linux   struct{ CgroupsPath string }
	}
	if err := readJSON(filepath.Join(f.bundle, "config.json"), &spec); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o711); errors.Is(err, os.ErrNotExist) {
		if err := os.MkdirAll(dir, 0o711); err != nil {
			return err
		}
	} else if err != nil {
		return fmt.Errorf("container with given ID already exists: %w", err)
	}
	fifo := filepath.Join(dir, "exec.fifo")
	if err := unix.Mkfifo(fifo, 0o622); err != nil {
		return err
	}
	group := groupDir(spec.Linux.CgroupsPath)
	err := os.WriteFile(filepath.Join(dir, groupFile), []byte(group), 0o600)
	if err == nil {
		err = joinGroup(group)
	}
	pid := 0
	if err == nil {
		pid, err = begin(f, spec.Process, fifo, 0)
	}
	if err != nil {
		os.RemoveAll(dir)
		return err
	}
	return os.WriteFile(filepath.Join(dir, "state.json"), []byte(strconv.Itoa(pid)), 0o600)
}

func additional(dir string, f flags) error {
	var p process
	if err := readJSON(f.process, &p); err != nil {
		return err
	}
	pid, err := initOf(dir)
	if err != nil {
		return err
	}
	group, err := os.ReadFile(filepath.Join(dir, groupFile))
	if err == nil {
		err = joinGroup(string(group))
	}
	if err == nil {
		_, err = begin(f, p, "", pid)
	}
	return err
}

func readJSON(path string, to any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, to)
}

func initOf(dir string) (int, error) {
	data, err := os.ReadFile(filepath.Join(dir, "state.json"))
	if err != nil {
		return 0, errors.New("container does not exist")
	}
	return strconv.Atoi(string(data))
}

// initName is the name under which the program waits to execute the container's
// program.
const initName = "fake-runc-init"

// begin starts a process in a PID namespace of its own, or in that of join, and
// leaves it to the process that adopts orphans.
func begin(f flags, p process, fifo string, join int) (int, error) {
	path, err := exec.LookPath(p.Args[0])
	if err != nil {
		return 0, fmt.Errorf("exec: %q: executable file not found in $PATH", p.Args[0])
	}
	attr := syscall.ProcAttr{Env: p.Env, Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setsid: true}}
	args := append([]string{initName, fifo, path}, p.Args...)
	if join == 0 {
		attr.Sys.Cloneflags = unix.CLONE_NEWPID
	} else {
		runtime.LockOSThread()
		ns, err := os.Open(fmt.Sprintf("/proc/%d/ns/pid", join))
		if err != nil {
			return 0, errors.New("cannot exec in a stopped container")
		}
		defer ns.Close()
		if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWPID); err != nil {
			return 0, fmt.Errorf("cannot exec in a stopped container: %w", err)
		}
	}
	if p.Terminal {
		tty, err := handOverTerminal(f.console)
		if err != nil {
			return 0, err
		}
		defer tty.Close()
		attr.Files, attr.Sys.Setctty = []uintptr{tty.Fd(), tty.Fd(), tty.Fd()}, true
	}
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	pid, err := syscall.ForkExec(self, args, &attr)
	if err != nil {
		return 0, err
	}
	return pid, os.WriteFile(f.pidFile, []byte(strconv.Itoa(pid)), 0o600)
}

// waitForReader executes the container's program when the fifo has a reader.
func waitForReader(args []string) int {
	if args[0] != "" {
		f, err := os.OpenFile(args[0], os.O_WRONLY, 0)
		if err != nil {
			return 1
		}
		if _, err := io.WriteString(f, "0"); err != nil {
			return 1
		}
	}
	syscall.Exec(args[1], args[2:], os.Environ()) //nolint:errcheck // returns only if it fails
	return 127
}

// handOverTerminal creates a terminal and sends its controlling side.
func handOverTerminal(socket string) (*os.File, error) {
	control, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	n, err := unix.IoctlGetInt(int(control.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(control.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		return nil, err
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd) //nolint:errcheck // sent, or not
	if err := unix.Connect(fd, &unix.SockaddrUnix{Name: socket}); err != nil {
		return nil, err
	}
	if err := unix.Sendmsg(fd, []byte("/dev/ptmx"), unix.UnixRights(int(control.Fd())), nil, 0); err != nil {
		return nil, err
	}
	return os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
}
