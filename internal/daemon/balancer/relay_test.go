// SPDX-License-Identifier: Apache-2.0

package balancer_test

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/daemon/proxier/kerneltest"
	"github.com/muster-project/muster/internal/testutil/notifytest"
	"github.com/muster-project/muster/templates"
)

func containsAll(text string, parts ...string) bool {
	for _, p := range parts {
		if !strings.Contains(text, p) {
			return false
		}
	}
	return true
}

// plain is a server without TLS: to the checks a stranger, which gets connections
// because there is no other.
func (c *cluster) plain(handle func(*net.TCPConn)) *apiServer {
	c.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	c.must(err)
	c.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go handle(conn.(*net.TCPConn))
		}
	}()
	return &apiServer{c: c, addr: netip.MustParseAddrPort(l.Addr().String())}
}

func (r *running) dial() *net.TCPConn {
	r.Helper()
	conn, err := net.Dial("tcp", r.address())
	r.must(err)
	r.Cleanup(func() { conn.Close() })
	return conn.(*net.TCPConn)
}

func echo(conn *net.TCPConn) {
	defer conn.Close()
	_, _ = io.Copy(conn, conn)
}

// sum answers with the hash of all that it got, after the client's end.
func sum(conn *net.TCPConn) {
	defer conn.Close()
	h := sha256.New()
	n, err := io.Copy(h, conn)
	fmt.Fprintf(conn, "%d %x %v", n, h.Sum(nil), err)
}

// One direction may end before the other.
func TestHalfClose(t *testing.T) {
	c := newCluster(t)
	b := c.balance(c.plain(sum))
	data := make([]byte, 5<<20)
	_, _ = rand.Read(data)
	conn := b.dial()
	_, err := conn.Write(data)
	c.must(errors.Join(err, conn.CloseWrite()))
	got, err := io.ReadAll(conn)
	if want := fmt.Sprintf("%d %x <nil>", len(data), sha256.Sum256(data)); err != nil || string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	b.until("only the balancer's own request is left", func(s balancer.Status) bool { return s.Servers[0].Connections <= 1 })
}

func TestThousandsOfConnections(t *testing.T) {
	const count = 1000
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil || limit.Cur < 12*count {
		t.Skipf("only %d descriptors, %v", limit.Cur, err)
	}
	c := newCluster(t)
	b := c.balance(c.plain(echo))
	address := b.address()
	var all sync.WaitGroup
	var conns [count]net.Conn
	for i := range conns {
		all.Go(func() {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Error(err)
				return
			}
			conns[i] = conn
			got := make([]byte, 4)
			if _, err := io.WriteString(conn, fmt.Sprintf("%04d", i)); err != nil {
				t.Error(err)
			} else if _, err := io.ReadFull(conn, got); err != nil || string(got) != fmt.Sprintf("%04d", i) {
				t.Errorf("connection %d got %q, %v", i, got, err)
			}
		})
	}
	all.Wait()
	b.until("all are there", func(s balancer.Status) bool { return s.Servers[0].Connections >= count })
	for _, conn := range conns {
		if conn != nil {
			conn.Close()
		}
	}
	b.until("all are gone", func(s balancer.Status) bool { return s.Servers[0].Connections < 10 })
}

// Whoever is neither a program of the host nor in the configured networks is refused.
func TestStrangers(t *testing.T) {
	alone(t)
	kerneltest.Shell(t, "for i in 1 2 3; do ip addr add 10.98.0.$i/32 dev lo; done")
	t.Cleanup(func() { kerneltest.Shell(t, "for i in 1 2 3; do ip addr del 10.98.0.$i/32 dev lo; done") })
	c := newCluster(t)
	c.configure(templates.Balancer{
		Listen:  []netip.AddrPort{netip.MustParseAddrPort("10.98.0.1:7443")},
		Servers: []netip.AddrPort{c.plain(echo).addr},
		Clients: []netip.Prefix{netip.MustParsePrefix("10.98.0.2/32")},
	})
	c.run(nil)
	for from, want := range map[string]error{"10.98.0.1": nil, "10.98.0.2": nil, "10.98.0.3": syscall.ECONNRESET} {
		if err := exchange(from, "10.98.0.1:7443"); !errors.Is(err, want) {
			t.Errorf("from %s: %v, want %v", from, err, want)
		}
	}
}

// exchange sends a byte to an echo and waits for it.
func exchange(from, to string) error {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	conn, err := d.Dial("tcp", to)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("x")); err != nil {
		return err
	}
	_, err = io.ReadFull(conn, make([]byte, 1))
	return err
}

// systemd is the part of the service manager that holds sockets for a service.
type systemd struct {
	*cluster
	conn  *net.UnixConn
	mu    sync.Mutex
	files []*os.File
	ready int
}

func newSystemd(c *cluster) *systemd {
	c.Helper()
	s := &systemd{cluster: c, conn: notifytest.Listen(c)}
	go s.serve()
	return s
}

func (s *systemd) serve() {
	text, rights := make([]byte, 4096), make([]byte, 4096)
	for {
		n, m, _, _, err := s.conn.ReadMsgUnix(text, rights)
		if err != nil {
			return
		}
		var fds []int
		if messages, err := unix.ParseSocketControlMessage(rights[:m]); err == nil && len(messages) > 0 {
			fds, _ = unix.ParseUnixRights(&messages[0])
		}
		s.take(string(text[:n]), fds)
	}
}

// take does what sd_notify(3) says of these assignments.
func (s *systemd) take(text string, fds []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, name, _ := strings.Cut(text, "FDNAME=")
	switch {
	case strings.Contains(text, "READY=1"):
		s.ready++
	case strings.Contains(text, "FDSTORE=1"):
		s.files = append(s.files, os.NewFile(uintptr(fds[0]), name))
		return
	case strings.Contains(text, "FDSTOREREMOVE=1"):
		for i, f := range s.files {
			if f != nil && f.Name() == name {
				f.Close()
				s.files[i] = nil
			}
		}
	}
	for _, fd := range fds { // BARRIER
		unix.Close(fd)
	}
}

// handOver returns copies of what is held, as the next process gets them.
func (s *systemd) handOver() []*os.File {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*os.File
	for _, f := range s.files {
		fd, err := unix.Dup(int(f.Fd()))
		s.must(err)
		all = append(all, os.NewFile(uintptr(fd), f.Name()))
	}
	return all
}

// A restart of the service, such as for a new version, ends no connection and loses
// no byte, and whoever connects meanwhile waits.
func TestRestartKeepsConnections(t *testing.T) {
	c := newCluster(t)
	manager := newSystemd(c)
	b := c.balance(c.plain(sum))
	address := b.address()
	c.configure(templates.Balancer{Listen: []netip.AddrPort{netip.MustParseAddrPort(address)}, Servers: []netip.AddrPort{c.plain(sum).addr}})

	conn := b.dial()
	h := sha256.New()
	half := make(chan struct{})
	written := make(chan error, 1)
	const pieces, size = 4000, 16 << 10
	go func() { // it never stops for the restart
		piece := make([]byte, size)
		for i := range pieces {
			if i == pieces/2 {
				close(half)
			}
			_, _ = rand.Read(piece)
			h.Write(piece)
			if _, err := conn.Write(piece); err != nil {
				written <- err
				return
			}
		}
		written <- conn.CloseWrite()
	}()
	<-half
	b.stop()
	early, err := net.Dial("tcp", address)
	c.must(err)
	next := c.run(manager.handOver())
	c.must(<-written)
	got, err := io.ReadAll(conn)
	if want := fmt.Sprintf("%d %x <nil>", pieces*size, h.Sum(nil)); err != nil || string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	c.must(early.(*net.TCPConn).CloseWrite())
	if got, err := io.ReadAll(early); err != nil || !strings.HasPrefix(string(got), "0 ") {
		t.Errorf("who connected meanwhile got %q, %v", got, err)
	}
	next.until("only requests of the two balancers are left", func(s balancer.Status) bool {
		return s.Servers[0].Connections+s.Servers[1].Connections <= 2
	})
	manager.mu.Lock()
	defer manager.mu.Unlock()
	if manager.ready != 2 {
		t.Errorf("it reported %d times that it is ready", manager.ready)
	}
	for _, f := range manager.files {
		if f != nil {
			t.Errorf("systemd still holds %s", f.Name())
		}
	}
}

// A port that the configuration no longer has is free after a restart.
func TestRestartWithOtherAddress(t *testing.T) {
	c := newCluster(t)
	manager := newSystemd(c)
	server := c.plain(echo)
	b := c.balance(server)
	address := b.address()
	b.stop()
	c.configure(templates.Balancer{Listen: []netip.AddrPort{netip.MustParseAddrPort("127.0.0.3:0")}, Servers: []netip.AddrPort{server.addr}})
	c.run(manager.handOver())
	c.eventually("the old address is free", func() error {
		l, err := net.Listen("tcp", address)
		if err == nil {
			l.Close()
		}
		return err
	})
}
