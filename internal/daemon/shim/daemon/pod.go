// SPDX-License-Identifier: Apache-2.0

// Package daemon has the shim's long-running processes: the one of a pod, and the
// node's service with its worker.
package daemon

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/supervisor"
	"github.com/muster-project/muster/internal/daemon/shim/task"
)

// PodConfig configures the shim of a pod.
type PodConfig struct {
	Namespace string
	ID        string // of the pod's first container
	Events    string // containerd's ttrpc socket
	Socket    string // path of the shim's socket
	Version   string
	Debug     bool
}

// unusedFor is the time after which a shim without containers and connections
// ends: containerd was restarted while it created the pod (containerd#6860).
const unusedFor = 5 * time.Minute

// Pod serves one pod until its containers are deleted. The working directory is
// the bundle of the first one.
func Pod(c PodConfig, listener *os.File) error {
	log := podLog(c.Debug)
	// Collect garbage at half of the usual heap size: there is one such process
	// for each pod.
	debug.SetGCPercent(50)
	l, err := listenOn(listener)
	if err != nil {
		return err
	}
	defer os.Remove(c.Socket) //nolint:errcheck // it may have been deleted
	s, err := supervisor.New(supervisor.Config{Events: c.Events, Log: log})
	if err != nil {
		return err
	}
	service, err := task.New(task.Config{
		PID: os.Getpid(), Version: c.Version, Dir: filepath.Dir(c.Socket), Events: c.Events, Log: log,
		Idle: func() { l.Close() }, //nolint:errcheck // ends Serve
	}, s)
	if err != nil {
		return err
	}
	s.SetWorker(newMemoryTrimmer(service))
	go func() {
		for range time.Tick(unusedFor) {
			if s.Numbers().Connections == 0 && service.Containers() == 0 {
				l.Close() //nolint:errcheck // as above
			}
		}
	}()
	err = s.Serve(l)
	os.Remove(c.Socket) // before the last events are sent: if the pod is started again meanwhile, it gets another shim
	s.Flush()
	return err
}

// listenOn uses a listening socket that was passed to this process.
func listenOn(f *os.File) (*net.UnixListener, error) {
	defer f.Close()
	l, err := net.FileListener(f)
	if err != nil {
		return nil, err
	}
	unixListener, ok := l.(*net.UnixListener)
	if !ok {
		return nil, unix.ENOTSOCK
	}
	return unixListener, nil
}

// podLog writes to the fifo in the bundle, which containerd reads. A full fifo
// must not block the shim (containerd#4546).
func podLog(debugging bool) *slog.Logger {
	level := slog.LevelInfo
	if debugging {
		level = slog.LevelDebug
	}
	fd, err := unix.Open("log", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(dropping(fd), &slog.HandlerOptions{Level: level}))
}

// dropping writes what a descriptor accepts without blocking, and drops the rest.
type dropping int

func (fd dropping) Write(p []byte) (int, error) {
	unix.Write(int(fd), p) //nolint:errcheck // there is no other log
	return len(p), nil
}
