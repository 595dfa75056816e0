// SPDX-License-Identifier: Apache-2.0

package task

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/cgroup"
	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/rootfs"
)

// killed is the exit status of a process that was killed.
const killed = 128 + uint32(unix.SIGKILL)

// cleanup removes a container that containerd has given up, in any state.
func (s *Service) cleanup(c *call) error {
	var r api.ProcessRequest
	if err := c.decode(&r); err != nil {
		return err
	}
	ct, err := s.find(c, r.ID)
	if err != nil {
		return err
	}
	if g, err := ct.group(); err == nil {
		if err := g.Kill(); err != nil {
			s.config.Log.Error("end a container's processes", "container", ct.ID, "error", err)
		}
	}
	if ct.Init.PID != 0 {
		s.backend.Signal(protocol.Signal{Call: c.id, PID: ct.Init.PID, Signal: uint32(unix.SIGKILL)}) //nolint:errcheck // it may have ended
		if err := waitFor(ct.Init); err != nil {
			return err
		}
	}
	if streams := ct.streams(ct.Init); streams != nil {
		streams.Close()
	}
	if err := s.destroy(c, ct); err != nil {
		return err
	}
	if err := rootfs.Unmount(filepath.Join(ct.Bundle, "rootfs")); err != nil {
		return err
	}
	s.remove(c, ct, nil)
	return nil
}

// Cleanup removes a container without a shim, using the files in its bundle. It
// can be called again. The response has the exit status if the shim could save
// it.
func Cleanup(namespace, bundle string) (api.DeleteResponse, error) {
	id := filepath.Base(bundle)
	options, err := SavedOptions(bundle)
	if err != nil {
		return api.DeleteResponse{}, err
	}
	runtime := ociRuntime{options.RuncOptions, namespace}
	pid, _ := readPID(filepath.Join(bundle, "init.pid"))
	if runtime.has(id) {
		if err := endAll(pid); err != nil {
			return api.DeleteResponse{}, err
		}
		if err := runtime.destroy(bundle, id); err != nil {
			return api.DeleteResponse{}, err
		}
	}
	if err := rootfs.Unmount(filepath.Join(bundle, "rootfs")); err != nil {
		return api.DeleteResponse{}, err
	}
	exit, err := readExit(bundle)
	if err != nil {
		exit = api.DeleteResponse{PID: pid, ExitStatus: killed, ExitedAt: time.Now()}
	}
	return exit, nil
}

// endAll kills the processes in the cgroup of a container's first process.
func endAll(pid uint32) error {
	g, err := cgroup.Of(int(pid))
	if pid == 0 || err != nil {
		return nil // it has ended
	}
	if err := g.Kill(); err != nil {
		return err
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(endTimeout); time.Now().Before(end); <-tick.C {
		if left, err := g.Pids(); err != nil || len(left) == 0 {
			return nil
		}
	}
	return nil // the runtime reports what prevents its removal
}

// destroy removes the container like Service.destroy, without a service.
func (r ociRuntime) destroy(bundle, id string) error {
	log := filepath.Join(bundle, "delete.log.json")
	var err error
	for _, args := range [][]string{{"delete", id}, {"delete", "--force", id}} {
		var line []string
		if line, err = r.command(log, args...); err != nil {
			return err
		}
		cmd := exec.Command(line[0], line[1:]...)
		cmd.Env = Environment()
		out, runErr := cmd.CombinedOutput()
		if runErr == nil {
			return nil
		}
		err = fmt.Errorf("OCI runtime delete: %w: %s%s", runErr, lastError(log), out)
	}
	return err
}

// has reports whether the runtime has the container. If not, the process ID in
// the bundle may belong to another process by now.
func (r ociRuntime) has(id string) bool {
	_, err := os.Stat(filepath.Join(r.root(), id))
	return err == nil
}

func readExit(bundle string) (api.DeleteResponse, error) {
	var x exitRecord
	data, err := os.ReadFile(filepath.Join(bundle, exitFile))
	if err == nil {
		err = json.Unmarshal(data, &x)
	}
	return api.DeleteResponse{PID: uint32(x.Pid), ExitStatus: uint32(x.Status), ExitedAt: x.Timestamp}, err
}

func removeFiles(paths ...string) {
	for _, p := range paths {
		os.Remove(p)
	}
}
