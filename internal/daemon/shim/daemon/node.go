// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/cgroup"
	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/stdio"
	"github.com/muster-project/muster/internal/daemon/shim/supervisor"
	"github.com/muster-project/muster/internal/daemon/shim/task"
	"github.com/muster-project/muster/internal/daemon/shim/worker"
)

// Program is the name of the shim's program, with which the output of -v begins.
const Program = "containerd-shim-muster-v2"

// NodeConfig configures the node's service.
type NodeConfig struct {
	Events  string // containerd's ttrpc socket
	Socket  string // the service's socket for containerd
	Metrics string // socket for its metrics
	Version string
	// Dynmods makes containers start faster (cgroup.FavorDynmods).
	Dynmods bool
	// Program and Args start the service again for an upgrade. State is the
	// descriptor of the previous program's state; 0 if there was none.
	Program string
	Args    []string
	State   int
}

// node is the running service.
type node struct {
	NodeConfig
	supervisor *supervisor.Supervisor
	remote     *supervisor.Remote
	sockets    []*net.UnixListener // for Socket and Metrics
	dynmods    bool                // the service has set the mount option
	asked      sync.WaitGroup      // requests for metrics
	failed     chan error
}

// Node serves every pod of the node whose options do not select a shim of its
// own. It returns an error, or nil after SIGTERM. SIGHUP executes the program
// again, which may be a newer version, without affecting containers.
func Node(c NodeConfig, log *slog.Logger) error {
	debug.SetGCPercent(50)
	s, err := supervisor.New(supervisor.Config{Events: c.Events, Keep: true, Log: log})
	if err != nil {
		return err
	}
	sockets, before, err := c.begin(s)
	if err != nil {
		return err
	}
	workers, dynmods := before.Workers, before.Dynmods
	if c.Dynmods && !dynmods {
		was, err := cgroup.FavorDynmods(true)
		if err != nil {
			log.Warn("containers start slowly", "error", err)
		}
		dynmods = err == nil && !was
	}
	n := &node{NodeConfig: c, supervisor: s, sockets: sockets, dynmods: dynmods, failed: make(chan error, 2)}
	n.remote = supervisor.NewRemote(s, []string{c.Program, "worker", "-events", c.Events, "-dir", filepath.Dir(c.Socket)}, workers)
	s.SetWorker(newMemoryTrimmer(n.remote))
	go func() { n.failed <- n.remote.Run() }()
	n.serve()
	if _, err := systemd.SdNotify(false, systemd.SdNotifyReady); err != nil {
		log.Warn("notify systemd", "error", err)
	}
	upgrades, end := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(upgrades, unix.SIGHUP)
	signal.Notify(end, unix.SIGTERM)
	for {
		select {
		case <-upgrades:
			err := n.upgrade()
			log.Error("the upgrade was not possible; the old program continues", "error", err)
		case <-end:
			if n.dynmods {
				_, err = cgroup.FavorDynmods(false)
			}
			return err
		case err := <-n.failed:
			if err != nil {
				return err
			}
		}
	}
}

// serve accepts connections until Suspend.
func (n *node) serve() {
	n.asked.Go(func() {
		serveMetrics(n.sockets[1], func() string { return metrics(n.supervisor, n.remote, n.Version) })
	})
	go func() { n.failed <- n.supervisor.Serve(n.sockets[0]) }()
}

// begin creates the service's sockets, or takes over the state of the previous
// program, which it returns.
func (c NodeConfig) begin(s *supervisor.Supervisor) (sockets []*net.UnixListener, before supervisor.State, err error) {
	if c.State == 0 {
		for _, path := range []string{c.Socket, c.Metrics} {
			l, err := supervisor.Listen(path)
			if err != nil {
				return nil, before, fmt.Errorf("create the service's socket: %w", err)
			}
			sockets = append(sockets, l)
		}
		return sockets, before, nil
	}
	before, err = supervisor.ReadState(c.State)
	if err != nil {
		return nil, before, err
	}
	for i, path := range []string{c.Socket, c.Metrics} {
		l, err := listenOn(os.NewFile(uintptr(before.Listeners[i]), "listener"))
		if err == nil && !exists(path) { // it was deleted
			l.Close() //nolint:errcheck // no client can reach it
			l, err = supervisor.Listen(path)
		}
		if err != nil {
			return nil, before, fmt.Errorf("take over the service's socket: %w", err)
		}
		sockets = append(sockets, l)
	}
	return sockets, before, s.Resume(before)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// upgrade executes the program again in this process. It returns only if that is
// not possible; then everything continues.
func (n *node) upgrade() error {
	if err := n.check(n.supervisor); err != nil {
		return err
	}
	n.remote.Pause()
	defer n.remote.Continue()
	state, err := n.supervisor.Suspend(n.sockets...)
	if err != nil {
		return err
	}
	n.asked.Wait()
	state.Workers, state.Dynmods = n.remote.Started(), n.dynmods
	err = state.Exec(n.Program, append(slices.Clone(n.Args), "-state"))
	for _, l := range n.sockets {
		err = errors.Join(err, l.SetDeadline(time.Time{}))
	}
	err = errors.Join(err, n.supervisor.Resume(state))
	n.serve()
	return err
}

// check runs the installed program to read its version: a wrong program would end
// all containers.
func (c NodeConfig) check(s *supervisor.Supervisor) error {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	said, out, err := os.Pipe()
	if err != nil {
		return errors.Join(err, null.Close())
	}
	defer said.Close()
	result := s.Run(protocol.Command{
		Args: []string{c.Program, "-v"}, Dir: "/", Env: os.Environ(), Timeout: int64(10 * time.Second), Files: []*os.File{null, out, null},
	})
	if result.Error != "" {
		return errors.New(result.Error)
	}
	text, err := io.ReadAll(said)
	if err != nil {
		return err
	}
	if !strings.HasPrefix(string(text), Program+" ") {
		return fmt.Errorf("%s is not %s: with -v it prints %q", c.Program, Program, text)
	}
	return nil
}

// Worker executes the node service's calls for the supervisor at the other end of
// socket.
func Worker(c task.Config, socket *os.File) error {
	debug.SetGCPercent(50)
	s, err := worker.Connect(socket)
	if err != nil {
		return err
	}
	service, err := task.New(c, s)
	if err != nil {
		return err
	}
	return s.Serve(struct {
		memoryTrimmer
		restorer
	}{newMemoryTrimmer(service), service})
}

// restorer is a backend with the methods that only a worker needs.
type restorer interface {
	Restore([]record, stdio.Files) error
}
