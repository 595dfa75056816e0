// SPDX-License-Identifier: Apache-2.0

//go:build linux

package balancer

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/activation"
	"golang.org/x/sys/unix"
)

// fdStore is where systemd holds sockets between two processes of the service, so
// that a restart ends no connection: sd_notify(3), FDSTORE. systemd closes them when
// the service is stopped.
type fdStore struct {
	socket string            // NOTIFY_SOCKET; empty without systemd
	files  func() []*os.File // what systemd handed to this process
}

func (s *fdStore) setDefaults() {
	s.socket = os.Getenv("NOTIFY_SOCKET")
	if s.files == nil {
		s.files = func() []*os.File { return activation.Files(true) }
	}
}

// Names of stored descriptors. A relay has a number besides.
const (
	storedListener = "listener"
	storedClient   = "client-"
	storedServer   = "server-"
)

// mostStored is FileDescriptorStoreMax of the unit. systemd compares each new
// descriptor with all that it has (src/core/service.c, service_add_fd_store): ten
// thousand would keep it busy for half a minute.
const mostStored = 2048

// inherited is what the process before has left.
type inherited struct {
	listeners []*net.TCPListener
	relays    []*relay
}

// restore takes over what systemd hands to this process.
func (s *fdStore) restore() (inherited, error) {
	var found inherited
	var errs []error
	ends := map[string]*net.TCPConn{}
	for _, f := range s.files() {
		// systemd's own copy would keep a connection open that both ends have left.
		errs = append(errs, s.send("FDSTOREREMOVE=1\nFDNAME="+f.Name()))
		if f.Name() == storedListener {
			l, err := net.FileListener(f)
			if tcp, ok := l.(*net.TCPListener); ok {
				found.listeners = append(found.listeners, tcp)
			}
			errs = append(errs, err)
		} else {
			c, err := net.FileConn(f)
			if tcp, ok := c.(*net.TCPConn); ok {
				ends[f.Name()] = tcp
			}
			errs = append(errs, err)
		}
		errs = append(errs, f.Close())
	}
	for name, client := range ends {
		number, isClient := strings.CutPrefix(name, storedClient)
		if server := ends[storedServer+number]; isClient && server != nil {
			found.relays = append(found.relays, &relay{client: client, server: server})
			delete(ends, name)
			delete(ends, storedServer+number)
		}
	}
	for _, alone := range ends { // systemd drops what the other end has reset
		alone.Close()
	}
	return found, errors.Join(errs...)
}

// save gives sockets to systemd and closes them here. It returns how many relays go
// on; the others end.
func (s *fdStore) save(listeners []*net.TCPListener, relays []*relay) (saved int, err error) {
	for _, l := range listeners {
		err = errors.Join(err, s.put(storedListener, l))
	}
	for i, r := range relays {
		if err == nil && len(listeners)+2*(i+1) <= mostStored {
			if err = errors.Join(s.put(fmt.Sprint(storedClient, i), r.client), s.put(fmt.Sprint(storedServer, i), r.server)); err == nil {
				saved++
			}
		}
	}
	err = errors.Join(err, s.barrier())
	for _, r := range relays {
		r.release()
	}
	return saved, err
}

func (s *fdStore) put(name string, socket syscall.Conn) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var sent error
	err = raw.Control(func(fd uintptr) { sent = s.send("FDSTORE=1\nFDNAME="+name, int(fd)) })
	return errors.Join(err, sent)
}

func (s *fdStore) send(state string, fds ...int) error {
	if s.socket == "" {
		return nil
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	defer unix.Close(fd)
	var rights []byte
	if len(fds) > 0 {
		rights = unix.UnixRights(fds...)
	}
	if err := unix.Sendmsg(fd, []byte(state), rights, &unix.SockaddrUnix{Name: s.socket}, 0); err != nil {
		return fmt.Errorf("notify systemd at %s: %w", s.socket, err)
	}
	return nil
}

// barrierTimeout bounds the wait for a systemd that is busy, or older than 246.
const barrierTimeout = 5 * time.Second

// barrier returns when systemd has read what was sent: it closes a pipe then. It
// would not know whose messages they are once this process has ended.
func (s *fdStore) barrier() error {
	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	defer read.Close()
	err = errors.Join(s.send("BARRIER=1", int(write.Fd())), write.Close(), read.SetReadDeadline(time.Now().Add(barrierTimeout)))
	if err != nil {
		return err
	}
	if _, err := read.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("wait for systemd to take the connections over: %w", err)
	}
	return nil
}
