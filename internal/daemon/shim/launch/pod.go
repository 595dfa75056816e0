// SPDX-License-Identifier: Apache-2.0

package launch

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/cgroup"
	"github.com/muster-project/muster/internal/daemon/shim/supervisor"
	"github.com/muster-project/muster/internal/daemon/shim/task"
)

// defaultSocketDir is containerd's (defaults.DefaultStateDir and "s").
const defaultSocketDir = "/run/containerd/s"

// podSocket returns the socket of a pod's shim, with the name that containerd's
// own shim would use.
func podSocket(i Invocation, dir string, labels map[string]string) string {
	group := i.ID
	for _, a := range groupAnnotations {
		if g := labels[a]; g != "" {
			group = g
			break
		}
	}
	if dir == "" {
		dir = defaultSocketDir
	}
	return filepath.Join(dir, fmt.Sprintf("%x", sha256.Sum256([]byte(filepath.Join(i.GRPC, i.Namespace, group)))))
}

// socketsOf returns where a container's shim may listen: the address that start
// returned for it, or otherwise the socket of its pod and that of the service.
func socketsOf(i Invocation) []string {
	var started struct{ Address string }
	if data, err := os.ReadFile(filepath.Join(i.Bundle, "bootstrap.json")); err == nil {
		json.Unmarshal(data, &started) //nolint:errcheck // if it cannot be read, there is no address
	}
	if path, ok := strings.CutPrefix(started.Address, "unix://"); ok {
		return []string{path}
	}
	options, err := task.SavedOptions(i.Bundle)
	if err != nil {
		return nil
	}
	return []string{serviceSocket(options)}
}

// startPod returns the address of the process that serves the container's pod,
// and starts the process if it does not run.
func startPod(i Invocation, dir string, labels map[string]string, o task.Options) (string, error) {
	path := podSocket(i, dir, labels)
	address := "unix://" + path
	listener, err := listen(path)
	if errors.Is(err, unix.EADDRINUSE) {
		return address, nil
	}
	if err != nil {
		return "", err
	}
	defer listener.Close()
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	cmd := exec.Command(self, "pod", "-namespace", i.Namespace, "-id", i.ID, "-events", i.TTRPC, "-socket", path)
	if i.Debug {
		cmd.Args = append(cmd.Args, "-debug")
	}
	cmd.Dir = i.Bundle
	cmd.Env = append(task.Environment(), "GOMAXPROCS=2")
	cmd.ExtraFiles = []*os.File{listener}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := startInCore(cmd); err != nil {
		os.Remove(path)
		return "", fmt.Errorf("start the pod's shim: %w", err)
	}
	if err := place(cmd.Process.Pid, o.ShimCgroup); err != nil {
		cmd.Process.Kill() //nolint:errcheck // it may have ended
		os.Remove(path)
		return "", err
	}
	return address, cmd.Process.Release()
}

// startInCore starts the process with a core scheduling cookie of its own if
// containerd is configured to do so: then no thread of another pod shares a core
// with the pod's.
func startInCore(cmd *exec.Cmd) error {
	if os.Getenv("SCHED_CORE") != "" {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		if err := unix.Prctl(unix.PR_SCHED_CORE, unix.PR_SCHED_CORE_CREATE, 0, unix.PR_SCHED_CORE_SCOPE_PROCESS_GROUP, 0); err != nil {
			return fmt.Errorf("create a core scheduling cookie: %w", err)
		}
	}
	return cmd.Start()
}

// place moves the shim into the configured cgroup, and adjusts its OOM score: the
// kernel should kill it before containerd, but after its containers.
func place(pid int, group string) error {
	if group != "" {
		if err := cgroup.Join(group, pid); err != nil {
			return fmt.Errorf("move the pod's shim to its cgroup: %w", err)
		}
	}
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/oom_score_adj", os.Getppid()))
	if err != nil {
		return err
	}
	score, err := strconv.Atoi(strings.TrimSpace(string(data)))
	if err != nil {
		return err
	}
	return os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid), []byte(strconv.Itoa(min(score+1, 1000))), 0)
}

// listen creates a socket for root only. The error is EADDRINUSE if a process
// listens on it.
func listen(path string) (*os.File, error) {
	l, err := supervisor.Listen(path)
	if err != nil {
		return nil, fmt.Errorf("create the shim's socket: %w", err)
	}
	defer l.Close() //nolint:errcheck // the file is a duplicate
	l.SetUnlinkOnClose(false)
	return l.File()
}
