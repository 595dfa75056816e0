// SPDX-License-Identifier: Apache-2.0

package task

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/cgroup"
	"github.com/muster-project/muster/internal/daemon/shim/rootfs"
	"github.com/muster-project/muster/internal/daemon/shim/stdio"
)

// create creates a container, whose first process waits until Start.
func (s *Service) create(c *call) error {
	var r api.CreateTaskRequest
	if err := c.decode(&r); err != nil {
		return err
	}
	options, err := ReadOptions(r.Options)
	if err != nil {
		return err
	}
	ct, err := s.newContainer(c, &r, options)
	if err != nil {
		return err
	}
	if err := s.reserve(ct); err != nil {
		return err
	}
	if err = s.build(c, ct, &r); err != nil {
		s.forget(ct)
		return err
	}
	return nil
}

// newContainer reads the request and the bundle.
func (s *Service) newContainer(c *call, r *api.CreateTaskRequest, options Options) (*container, error) {
	spec, err := readSpec(r.Bundle)
	if err != nil {
		return nil, err
	}
	ct := &container{
		Namespace: c.namespace, ID: r.ID, Bundle: r.Bundle, SharedPIDs: spec.sharedPIDs(),
		Restore: r.Checkpoint, ParentPath: r.ParentCheckpoint, Execs: map[string]*process{}, recorded: s.config.Successors, backend: s.backend,
		Init: newProcess("", stdio.Spec{Terminal: r.Terminal, Stdin: r.Stdin, Stdout: r.Stdout, Stderr: r.Stderr}),
	}
	options.SystemdCgroup = options.SystemdCgroup || spec.systemdCgroup()
	ct.Options = options.RuncOptions
	return ct, writeOptions(r.Bundle, options)
}

// reserve registers the container's name. Other calls find it when it is created.
func (s *Service) reserve(ct *container) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.containers[ct.key()] != nil {
		return api.AlreadyExists.Error("container " + ct.ID + " exists")
	}
	ct.unfinished = true
	s.containers[ct.key()] = ct
	return nil
}

func (s *Service) forget(ct *container) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.containers, ct.key())
}

// build creates the container, or removes what it created after an error.
func (s *Service) build(c *call, ct *container, r *api.CreateTaskRequest) (err error) {
	root := filepath.Join(ct.Bundle, "rootfs")
	if len(r.Rootfs) > 0 {
		if c.again { // an earlier worker may have mounted some of them
			if err := rootfs.Unmount(root); err != nil {
				return err
			}
		}
		if err := rootfs.Mount(root, r.Rootfs); err != nil {
			return err
		}
		defer func() {
			if err != nil {
				err = errors.Join(err, rootfs.Unmount(root))
			}
		}()
	}
	if ct.Restore == "" {
		if err := s.launch(c, ct, ct.Init, ct.createArgs()); err != nil {
			if ct.runtime().has(ct.ID) { // the runtime was killed before it cleaned up
				err = errors.Join(err, s.run(c, ct, "delete", "delete", "--force", ct.ID))
			}
			return err
		}
		ct.ExecFifo = ct.hasExecFifo()
		if g, err := cgroup.Of(int(ct.Init.PID)); err == nil {
			ct.Cgroup = g.String()
		}
	}
	s.mu.Lock()
	ct.unfinished = false
	s.mu.Unlock()
	ct.mu.Lock()
	defer ct.mu.Unlock()
	ct.conclude(c, &api.TaskCreate{
		ContainerID: ct.ID, Bundle: ct.Bundle, Rootfs: r.Rootfs, Checkpoint: ct.Restore, PID: ct.Init.PID,
		IO: api.TaskIO{Stdin: r.Stdin, Stdout: r.Stdout, Stderr: r.Stderr, Terminal: r.Terminal},
	}, &api.PID{PID: ct.Init.PID})
	if ct.Restore == "" {
		go s.watchMemory(ct) // after the create event, because it may send events
		s.watchExit(ct, ct.Init)
	}
	return nil
}

// watchMemory reports processes that the kernel kills because memory ran out.
func (s *Service) watchMemory(ct *container) {
	g, err := ct.group()
	if err != nil {
		return
	}
	if err := g.EnableControllers(); err != nil {
		s.config.Log.Warn("enable the controllers of a container's cgroup", "container", ct.ID, "error", err)
	}
	if err := s.oom.Add(ct.key(), g, 0); err != nil {
		s.config.Log.Warn("watch a container's memory", "container", ct.ID, "error", err)
	}
	ct.mu.Lock()
	deleted := ct.deleted
	ct.mu.Unlock()
	if deleted { // meanwhile
		s.oom.Remove(ct.key())
	}
}

// spec has the fields of a bundle's config.json that the shim uses.
type spec struct {
	Annotations map[string]string
	Linux       struct {
		CgroupsPath string
		Namespaces  []struct{ Type, Path string }
	}
}

func readSpec(bundle string) (spec, error) {
	var s spec
	data, err := os.ReadFile(filepath.Join(bundle, "config.json"))
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	if err != nil {
		return s, fmt.Errorf("read the container's configuration: %w", err)
	}
	return s, nil
}

// Annotations returns a container's annotations from its bundle.
func Annotations(bundle string) (map[string]string, error) {
	s, err := readSpec(bundle)
	return s.Annotations, err
}

func (s spec) sharedPIDs() bool {
	for _, ns := range s.Linux.Namespaces {
		if ns.Type == "pid" {
			return ns.Path != ""
		}
	}
	return true
}

// systemdCgroup reports whether systemd creates the cgroup, by the form of the
// path: runc expects slice:prefix:name for systemd. For a runtime type that
// containerd does not know, the option SystemdCgroup may not be set.
func (s spec) systemdCgroup() bool {
	return strings.Count(s.Linux.CgroupsPath, ":") == 2 && !strings.HasPrefix(s.Linux.CgroupsPath, "/")
}

// readPID reads the file that the runtime wrote for --pid-file.
func readPID(path string) (uint32, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, errors.New("the OCI runtime wrote no PID file")
	}
	if err != nil {
		return 0, err
	}
	pid, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 32)
	if err != nil {
		return 0, fmt.Errorf("process ID in %s: %w", path, err)
	}
	return uint32(pid), nil
}
