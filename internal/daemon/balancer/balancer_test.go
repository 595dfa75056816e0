// SPDX-License-Identifier: Apache-2.0

package balancer_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/daemon/proxier/kerneltest"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/testutil/needtest"
	"github.com/muster-project/muster/templates"
)

// TestMain gives the tests a network of their own where it can.
func TestMain(m *testing.M) {
	if !needtest.IsRoot() {
		os.Exit(m.Run())
	}
	os.Exit(kerneltest.Main(m, nil))
}

// alone skips a test that changes the network if it is the machine's.
func alone(t *testing.T) {
	t.Helper()
	needtest.Root(t)
	kerneltest.Shell(t, "ip link set lo up")
}

// running is a Balancer at work.
type running struct {
	*cluster
	balancer *balancer.Balancer
	stop     func() // and wait for its end
}

// balance starts a Balancer whose configuration has these servers.
func (c *cluster) balance(servers ...*apiServer) *running {
	c.Helper()
	var addrs []netip.AddrPort
	for _, s := range servers {
		addrs = append(addrs, s.addr)
	}
	c.configure(templates.Balancer{Listen: []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:0")}, Servers: addrs})
	return c.run(nil)
}

func (c *cluster) configure(config templates.Balancer) {
	c.Helper()
	data, err := config.Render()
	c.must(err)
	c.write("new.json", data)
	c.must(os.Rename(c.path("new.json"), c.path("balancer.json")))
}

func (c *cluster) run(inherited []*os.File) *running {
	c.Helper()
	if needtest.IsRoot() {
		kerneltest.Shell(c, "ip link set lo up")
	}
	b := &balancer.Balancer{
		ConfigPath: c.path("balancer.json"), MemoryPath: c.path("servers.json"), StatusPath: c.path("status.json"),
		API: &local.API{Path: func(p string) string { return p }},
		As:  kube.Credentials{CA: c.path("ca.crt"), Cert: c.path("balancer.crt"), Key: c.path("balancer.key")},
		Log: slog.New(slog.NewTextHandler(c.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	b.Hasten()
	b.Inherit(inherited)
	os.Remove(b.StatusPath)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- b.Run(ctx) }()
	r := &running{cluster: c, balancer: b}
	r.stop = func() {
		cancel()
		if err := <-ended; err != nil {
			c.Errorf("the balancer ended with %v", err)
		}
		ended <- nil // for the next call
	}
	c.Cleanup(r.stop)
	r.until("it listens", func(s balancer.Status) bool { return len(s.Listen) > 0 })
	return r
}

// until waits for a condition of the status file.
func (r *running) until(what string, holds func(balancer.Status) bool) balancer.Status {
	r.Helper()
	var status balancer.Status
	r.eventually(what, func() error {
		data, err := os.ReadFile(r.balancer.StatusPath)
		if err != nil {
			return err
		}
		status = balancer.Status{}
		if err := json.Unmarshal(data, &status); err != nil {
			return err
		}
		if !holds(status) {
			return fmt.Errorf("the status is %s", data)
		}
		return nil
	})
	return status
}

func (c *cluster) eventually(what string, f func() error) {
	c.Helper()
	deadline := time.Now().Add(30 * time.Second)
	for {
		err := f()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			c.Fatalf("%s: not within 30 seconds: %v", what, err)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// state waits until a server has one of these states.
func (r *running) state(s *apiServer, want ...balancer.State) {
	r.Helper()
	r.until(fmt.Sprintf("%s is %s", s.addr, want), func(status balancer.Status) bool {
		i := slices.IndexFunc(status.Servers, func(one balancer.ServerStatus) bool { return one.Address == s.addr })
		return i >= 0 && slices.Contains(want, status.Servers[i].State)
	})
}

func (r *running) ready(servers ...*apiServer) {
	r.Helper()
	for _, s := range servers {
		r.state(s, balancer.Ready)
	}
}

// client is one connection through the balancer, which stays open.
type client struct {
	*tls.Conn
	in     *bufio.Reader
	server string // who answered first
}

func (r *running) address() string {
	r.Helper()
	return r.until("it listens", func(s balancer.Status) bool { return len(s.Listen) > 0 }).Listen[0].String()
}

func (r *running) connect() (*client, error) {
	r.Helper()
	roots := x509.NewCertPool()
	ca, err := os.ReadFile(r.path("ca.crt"))
	r.must(err)
	roots.AppendCertsFromPEM(ca)
	conn, err := tls.Dial("tcp", r.address(), &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"})
	if err != nil {
		return nil, err
	}
	r.Cleanup(func() { conn.Close() })
	c := &client{Conn: conn, in: bufio.NewReader(conn)}
	c.server, err = c.ask()
	return c, err
}

func (r *running) mustConnect() *client {
	r.Helper()
	c, err := r.connect()
	r.must(err)
	return c
}

// ask sends a request and returns which server answers.
func (c *client) ask() (string, error) {
	if _, err := io.WriteString(c, "GET /who HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		return "", err
	}
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

// closed waits until the other end has closed the connection.
func (c *client) closed(t *cluster) {
	t.Helper()
	t.must(c.SetReadDeadline(time.Now().Add(time.Minute)))
	if _, err := c.in.ReadByte(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the connection to %s is not closed: %v", c.server, err)
	}
}

// to connects until the answer is from a server.
func (r *running) to(s *apiServer) *client {
	r.Helper()
	var c *client
	r.eventually("connect to "+s.addr.String(), func() (err error) {
		if c, err = r.connect(); err == nil && c.server != s.addr.Addr().String() {
			return errors.New("it is " + c.server)
		}
		return err
	})
	return c
}

func TestConnectionsAreSpread(t *testing.T) {
	c := newCluster(t)
	servers := []*apiServer{c.start("127.0.0.1"), c.start("127.0.0.2"), c.start("127.0.0.3")}
	c.list(servers...)
	b := c.balance(servers...)
	b.ready(servers...)
	count := map[string]int{}
	for range 30 {
		count[b.mustConnect().server]++
	}
	for _, s := range servers {
		// The watch of the balancer itself is one more.
		if n := count[s.addr.Addr().String()]; n < 9 || n > 11 {
			t.Errorf("%d of 30 connections are to %s", n, s.addr)
		}
	}
}

func TestKilledServer(t *testing.T) {
	c := newCluster(t)
	first, second := c.start("127.0.0.1"), c.start("127.0.0.2")
	b := c.balance(first, second)
	b.ready(first, second)
	old := b.to(first)
	first.kill()
	old.closed(c)
	for range 10 { // whatever was noticed by now
		if got := b.mustConnect().server; got != "127.0.0.2" {
			t.Errorf("%s answers", got)
		}
	}
	b.state(first, balancer.Dead)
	first.start()
	b.ready(first)
	b.to(first)
}

// A server that shuts down serves its connections to their end.
func TestServerThatShutsDown(t *testing.T) {
	c := newCluster(t)
	first, second := c.start("127.0.0.1"), c.start("127.0.0.2")
	b := c.balance(first, second)
	b.ready(first, second)
	old := b.to(first)
	first.fail("shutdown")
	b.state(first, balancer.Draining)
	for range 10 {
		if got := b.mustConnect().server; got != "127.0.0.2" {
			t.Errorf("%s answers a new connection", got)
		}
	}
	if _, err := old.ask(); err != nil {
		t.Errorf("the old connection: %v", err)
	}
	first.kill()
	old.closed(c)
}

func TestUnreadyServer(t *testing.T) {
	c := newCluster(t)
	first, second := c.start("127.0.0.1"), c.start("127.0.0.2")
	b := c.balance(first, second)
	b.ready(first, second)
	old, other := b.to(first), b.to(second)
	first.fail("etcd", "etcd-readiness")
	old.closed(c)
	status := b.until("a reason", func(s balancer.Status) bool { return s.Servers[0].State == balancer.Unready })
	if got := status.Servers[0].Reason; got != "/readyz: 500 etcd, etcd-readiness" {
		t.Errorf("the reason is %q", got)
	}
	if _, err := other.ask(); err != nil {
		t.Errorf("the connection to the other server: %v", err)
	}
}

// Without a quorum of etcd no server is ready. All stay in, with their connections;
// when one is ready again, those of the others are closed.
func TestNoServerIsReady(t *testing.T) {
	c := newCluster(t)
	first, second := c.start("127.0.0.1"), c.start("127.0.0.2")
	b := c.balance(first, second)
	b.ready(first, second)
	first.fail("etcd")
	second.fail("etcd")
	b.state(first, balancer.Unready)
	b.state(second, balancer.Unready)
	one, two := b.to(first), b.to(second)
	for _, conn := range []*client{one, two} {
		if _, err := conn.ask(); err != nil {
			t.Errorf("a connection while no API server is ready: %v", err)
		}
	}
	second.fail()
	one.closed(c)
	if _, err := two.ask(); err != nil {
		t.Errorf("the connection to the server that is ready again: %v", err)
	}
}

// The only server is not left alone because it is slow or ill.
func TestOnlyServer(t *testing.T) {
	c := newCluster(t)
	only := c.start("127.0.0.1")
	b := c.balance(only)
	b.ready(only)
	old := b.mustConnect()
	only.fail("etcd")
	b.state(only, balancer.Unready)
	if _, err := old.ask(); err != nil {
		t.Errorf("the old connection: %v", err)
	}
	b.mustConnect()
}

// A client that connects while the only server restarts gets an answer when that can give
// a right one.
func TestOnlyServerStarts(t *testing.T) {
	c := newCluster(t)
	only := c.start("127.0.0.1")
	b := c.balance(only)
	b.ready(only)
	only.kill()
	only.fail("informer-sync")
	answer := make(chan string, 1)
	go func() {
		client, err := b.connect()
		if err != nil {
			answer <- err.Error()
			return
		}
		answer <- client.server
	}()
	starts := func(reason string) {
		b.until(reason, func(s balancer.Status) bool {
			return s.Servers[0].State == balancer.Starting && strings.HasSuffix(s.Servers[0].Reason, reason)
		})
	}
	b.state(only, balancer.Dead)
	listener := only.listen()
	starts("does not answer yet")
	only.serve(listener)
	starts("403")
	only.fail("poststarthook/rbac/bootstrap-roles")
	starts("bootstrap-roles")
	select {
	case got := <-answer:
		t.Errorf("the client got %q before the server knew all roles", got)
	default:
	}
	only.fail()
	if got := <-answer; got != "127.0.0.1" {
		t.Errorf("the client got %q", got)
	}
}

// A machine that lost its power says nothing.
func TestSilentMachine(t *testing.T) {
	alone(t)
	kerneltest.Shell(t, `ip addr add 10.99.0.1/32 dev lo; nft add table ip cut; nft 'add chain ip cut in { type filter hook input priority 0; }'`)
	t.Cleanup(func() { kerneltest.Shell(t, "nft delete table ip cut; ip addr del 10.99.0.1/32 dev lo") })
	c := newCluster(t)
	first, second := c.start("10.99.0.1"), c.start("127.0.0.2")
	b := c.balance(first, second)
	b.ready(first, second)
	old := b.to(first)
	kerneltest.Shell(t, "nft add rule ip cut in ip daddr 10.99.0.1 drop; nft add rule ip cut in ip saddr 10.99.0.1 drop")
	begin := time.Now()
	if got := b.mustConnect().server; got != "127.0.0.2" {
		t.Errorf("%s answers", got)
	}
	t.Logf("new connections after %s", time.Since(begin))
	old.closed(c)
	t.Logf("old connections closed after %s", time.Since(begin))
	b.state(first, balancer.Dead)
	kerneltest.Shell(t, "nft flush chain ip cut in")
	b.ready(first)
}

// A server that the API lists later is used without a new configuration.
func TestServersFromTheAPI(t *testing.T) {
	c := newCluster(t)
	first, second, third := c.start("127.0.0.1"), c.start("127.0.0.2"), c.start("127.0.0.3")
	c.list(first, second)
	b := c.balance(first)
	b.ready(first, second)
	c.list(second, third) // by an event
	b.ready(third)
	first.kill()
	second.kill()
	b.to(third)
	b.stop()
	c.mu.Lock()
	if want := "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices?fieldSelector=metadata.name%3Dkubernetes&limit=500 as CN=muster:balancer:w-1,O=muster:balancers"; c.requests[0] != want {
		t.Errorf("asked\n%s, want\n%s", c.requests[0], want)
	}
	c.mu.Unlock()

	// All machines lost their power, and the configuration is from long ago.
	again := c.run(nil)
	again.to(third)
	c.list() // as the last server leaves it
	c.list(third)
	again.until("servers are forgotten late", func(s balancer.Status) bool {
		return len(s.Servers) == 3 && s.Servers[2].Listed && !s.Servers[1].Listed
	})
}

// A memory that cannot be read is worth a warning and no more.
func TestBrokenMemory(t *testing.T) {
	c := newCluster(t)
	only := c.start("127.0.0.1")
	c.write("servers.json", []byte("["))
	c.balance(only).to(only)
}

func TestConfigurationChanges(t *testing.T) {
	c := newCluster(t)
	first, second := c.start("127.0.0.1"), c.start("127.0.0.2")
	b := c.balance(first)
	old := b.to(first)
	c.write("balancer.json", []byte(`{"Listen": ["127.0.0.1:0"], "Servers": []}`)) // a fault changes nothing
	c.configure(templates.Balancer{
		Listen:  []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:0"), netip.MustParseAddrPort("127.0.0.9:17443")},
		Servers: []netip.AddrPort{second.addr},
	})
	b.ready(second)
	b.until("it listens on both", func(s balancer.Status) bool { return len(s.Listen) == 2 })
	if _, err := old.ask(); err != nil {
		t.Errorf("the old connection: %v", err)
	}
	conn, err := net.Dial("tcp", "127.0.0.9:17443")
	c.must(err)
	conn.Close()
}

func TestBadConfiguration(t *testing.T) {
	for content, want := range map[string]string{
		`{`:                                   "unexpected EOF",
		`{"Listen": ["127.0.0.1:1"]}`:         "name an API server",
		`{"Servers": ["127.0.0.1:1"]}`:        "name an address",
		`{"Servers": ["x"]}`:                  "not an ip:port",
		`{"Server": ["127.0.0.1:1"]}`:         "unknown field",
		`{"Clients": ["10.0.0.0/8", "10.0"]}`: "10.0",
	} {
		path := t.TempDir() + "/balancer.json"
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		err := (&balancer.Balancer{ConfigPath: path}).Run(t.Context())
		if err == nil || !containsAll(err.Error(), path, want) {
			t.Errorf("%s: %v", content, err)
		}
	}
	if err := (&balancer.Balancer{ConfigPath: "/nonexistent"}).Run(t.Context()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without a file: %v", err)
	}
}
