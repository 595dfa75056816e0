// SPDX-License-Identifier: Apache-2.0

package shutdown

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/muster-project/muster/templates"
)

// Systemd is a Host that uses logind and systemd over the system's message bus.
type Systemd struct {
	mu      sync.Mutex
	conn    *dbus.Conn
	kubelet *os.Process
	pid     int
}

const (
	login  = "org.freedesktop.login1"
	system = "org.freedesktop.systemd1"
)

func (s *Systemd) object(service, path string) (dbus.BusObject, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn == nil || !s.conn.Connected() {
		conn, err := dbus.ConnectSystemBus()
		if err != nil {
			return nil, fmt.Errorf("connect to the system's message bus: %w", err)
		}
		s.conn = conn
	}
	return s.conn.Object(service, dbus.ObjectPath(path)), nil
}

func (s *Systemd) logind() (dbus.BusObject, error) {
	return s.object(login, "/org/freedesktop/login1")
}

// Shutdowns subscribes to logind's signal. It also opens a handle of the
// kubelet's process, which must be stopped before it has read the same signal.
func (s *Systemd) Shutdowns(ctx context.Context) (<-chan bool, error) {
	if _, err := s.logind(); err != nil {
		return nil, err
	}
	conn := s.conn
	err := conn.AddMatchSignalContext(ctx, dbus.WithMatchInterface(login+".Manager"), dbus.WithMatchMember("PrepareForShutdown"))
	if err != nil {
		return nil, fmt.Errorf("subscribe to logind's signals: %w", err)
	}
	signals := make(chan *dbus.Signal, 4)
	conn.Signal(signals)
	out := make(chan bool)
	go func() {
		defer close(out)
		defer conn.RemoveSignal(signals)
		for {
			_ = s.findKubelet() // it may not run yet; then Hold returns an error
			select {
			case <-ctx.Done():
				return
			case <-time.After(10 * time.Second):
			case signal, ok := <-signals:
				if !ok {
					return
				}
				var begins bool
				if dbus.Store(signal.Body, &begins) != nil {
					continue
				}
				select {
				case out <- begins:
				case <-ctx.Done():
					return
				}
			}
		}
	}()
	return out, nil
}

// findKubelet opens a handle that refers to the kubelet's process even after its
// ID is reused.
func (s *Systemd) findKubelet() error {
	manager, err := s.object(system, "/org/freedesktop/systemd1")
	if err != nil {
		return err
	}
	var path dbus.ObjectPath
	if err := manager.Call(system+".Manager.GetUnit", 0, templates.KubeletService).Store(&path); err != nil {
		return fmt.Errorf("ask systemd for %s: %w", templates.KubeletService, err)
	}
	unit, err := s.object(system, string(path))
	if err != nil {
		return err
	}
	value, err := unit.GetProperty(system + ".Service.MainPID")
	if err != nil {
		return fmt.Errorf("ask systemd for %s: %w", templates.KubeletService, err)
	}
	pid, _ := value.Value().(uint32)
	s.mu.Lock()
	defer s.mu.Unlock()
	if int(pid) == s.pid {
		return nil
	}
	s.kubelet, s.pid = nil, int(pid)
	if pid == 0 {
		return nil
	}
	s.kubelet, err = os.FindProcess(int(pid))
	return err
}

// Hold sends signals that a process cannot ignore. If this program ended before
// it resumed the kubelet, systemd would do so: it continues a process before
// stopping it.
func (s *Systemd) Hold() (resume func(), err error) {
	s.mu.Lock()
	kubelet := s.kubelet
	s.mu.Unlock()
	if kubelet == nil {
		return nil, errors.New("it does not run")
	}
	if err := kubelet.Signal(syscall.SIGSTOP); err != nil {
		return nil, err
	}
	return func() { _ = kubelet.Signal(syscall.SIGCONT) }, nil // fails if it has ended
}

// Delay takes an inhibitor lock, which is a file descriptor.
func (s *Systemd) Delay() (release func(), err error) {
	logind, err := s.logind()
	if err != nil {
		return nil, err
	}
	var lock dbus.UnixFD
	call := logind.Call(login+".Manager.Inhibit", 0, "shutdown", "muster", "Pods are taken out of their Services first", "delay")
	if err := call.Store(&lock); err != nil {
		return nil, fmt.Errorf("delay shutdowns: %w", err)
	}
	return sync.OnceFunc(func() { _ = syscall.Close(int(lock)) }), nil
}

// KubeletDelays looks for the kubelet's lock (pkg/kubelet/nodeshutdown/systemd).
func (s *Systemd) KubeletDelays() (bool, error) {
	logind, err := s.logind()
	if err != nil {
		return false, err
	}
	var locks []struct {
		What, Who, Why, Mode string
		User, Process        uint32
	}
	if err := logind.Call(login+".Manager.ListInhibitors", 0).Store(&locks); err != nil {
		return false, fmt.Errorf("list what delays the shutdown: %w", err)
	}
	for _, l := range locks {
		if l.Who == "kubelet" {
			return true, nil
		}
	}
	return false, nil
}

// Stopping reads systemd's state.
func (s *Systemd) Stopping() (bool, error) {
	manager, err := s.object(system, "/org/freedesktop/systemd1")
	if err != nil {
		return false, err
	}
	state, err := manager.GetProperty(system + ".Manager.SystemState")
	if err != nil {
		return false, fmt.Errorf("ask systemd for its state: %w", err)
	}
	return state.Value() == "stopping", nil
}
