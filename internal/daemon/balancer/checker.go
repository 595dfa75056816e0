// SPDX-License-Identifier: Apache-2.0

//go:build linux

package balancer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/poll"
)

// checker asks one API server whether it serves, over a connection that it keeps.
//
// The end of that connection is the first sign of a death. A process that is killed
// has its connections closed by its kernel. Where a machine lost power, is frozen or
// cut off, keepalives stay without an answer: two seconds after the last one that
// was acknowledged, the kernel here ends the connection. Then a new connection is
// tried, for half a second, and if that fails the server is dead. So two packets
// in a row have to be lost for a mistake, and what it costs is that clients connect
// to another server.
//
// Keepalives are answered by kernels and cost an API server nothing. /readyz is
// asked every two seconds: of 1,000 nodes that is 500 requests a second for each
// server, which are answered from memory.
type checker struct {
	addr   netip.AddrPort
	ca     string // file
	timing timing
	wake   chan struct{} // has a value when the next check is due at once
	client *http.Client
	kept   atomic.Pointer[net.TCPConn]
	ended  atomic.Bool // it was dead, and has not been ready or unready since
	begins func()      // reports that a server which had ended accepts connections
}

func newChecker(addr netip.AddrPort, ca string, t timing) *checker {
	c := &checker{addr: addr, ca: ca, timing: t, wake: make(chan struct{}, 1)}
	c.client = &http.Client{Transport: &http.Transport{
		// No HTTP/2: of its connections the API server closes some by chance, for
		// balance (--goaway-chance).
		DialTLSContext:      c.dial,
		MaxIdleConnsPerHost: 1,
	}}
	return c
}

// run reports the state after each check until ctx ends.
func (c *checker) run(ctx context.Context, report func(State, string)) {
	defer c.client.CloseIdleConnections()
	c.begins = func() {
		if c.ended.Load() { // it may have answered just now
			report(Starting, notYet)
		}
	}
	refused := false // by the last answer
	for {
		c.awaitKeepalive(ctx)
		begun := time.Now()
		state, reason := c.ask(ctx)
		if ctx.Err() != nil {
			return
		}
		if state != Starting {
			c.ended.Store(state == Dead)
		}
		pause := c.timing.check - c.timing.check/5 + rand.N(2*c.timing.check/5+1)
		if state == Unready && !refused && time.Since(begun) < c.timing.answer {
			// It may be a moment's trouble. New connections go elsewhere already.
			refused, state, pause = true, Draining, c.timing.recheck
		} else {
			refused = state == Unready
		}
		report(state, reason)
		least := c.timing.recheck
		if state == Ready {
			least /= 5 // what woke it may be a death
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		case <-c.wake:
			poll.Sleep(ctx, time.Until(begun.Add(least))) // a server may close every connection
		}
	}
}

// awaitKeepalive returns when no keepalive is without an answer: a request would
// restart the timeout after which the kernel ends the connection.
func (c *checker) awaitKeepalive(ctx context.Context) {
	for conn := c.kept.Load(); conn != nil && waits(conn); {
		if !poll.Sleep(ctx, c.timing.recheck/10) {
			return
		}
	}
}

// waits reports whether a keepalive was sent and not answered; false for a connection
// that has ended.
func waits(conn *net.TCPConn) bool {
	raw, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	waiting := false
	err = raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		waiting = err == nil && info.Probes > 0
	})
	return err == nil && waiting
}

// hurry makes the next check due at once.
func (c *checker) hurry() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// shutdownCheck is the line of a failed /readyz that says that the server shuts down
// and serves its connections meanwhile (k8s.io/apiserver/pkg/server/healthz).
const shutdownCheck = "[-]shutdown failed"

// shutsDown is the reason of such a server.
const shutsDown = "it shuts down"

// notYet is the reason of a server that listens for seconds before it answers.
const notYet = "it accepts connections and does not answer yet"

// startChecks are the checks of /readyz that fail until the server knows all roles
// (k8s.io/apiserver/pkg/server/healthz, k8s.io/kubernetes/pkg/registry/rbac/rest).
func startChecks() []string { return []string{"informer-sync", "poststarthook/rbac/bootstrap-roles"} }

// ask does one check.
func (c *checker) ask(ctx context.Context) (state State, reason string) {
	ctx, cancel := context.WithTimeout(ctx, c.timing.answer)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+c.addr.String()+kubernetes.ServingPath, nil)
	if err != nil {
		return Unknown, err.Error()
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return c.judge(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	switch {
	case err != nil:
		return c.judge(err)
	case resp.StatusCode == http.StatusOK:
		return Ready, ""
	case strings.Contains(string(body), shutdownCheck):
		return Draining, shutsDown
	}
	failed := failedChecks(string(body))
	state = Unready
	// Who may read /readyz is a role, too.
	if resp.StatusCode == http.StatusForbidden ||
		slices.ContainsFunc(startChecks(), func(check string) bool { return slices.Contains(failed, check) }) {
		state = Starting
	}
	return state, strings.TrimSpace(fmt.Sprintf("/readyz: %d %s", resp.StatusCode, strings.Join(failed, ", ")))
}

// failedChecks are the names of the checks that a verbose answer marks with [-].
func failedChecks(body string) []string {
	var names []string
	for line := range strings.Lines(body) {
		if rest, failed := strings.CutPrefix(line, "[-]"); failed {
			name, _, _ := strings.Cut(rest, " ")
			names = append(names, strings.TrimSpace(name))
		}
	}
	return names
}

// judge tells a server that does not answer from one that is not of this cluster,
// and from a fault of this host.
func (c *checker) judge(err error) (State, string) {
	var file *os.PathError
	var stranger *tls.CertificateVerificationError
	var errno syscall.Errno
	var connect *net.OpError
	var request *url.Error
	switch {
	case errors.As(err, &file):
		return Unknown, err.Error()
	case errors.As(err, &stranger):
		return Unready, "no API server of this cluster: " + stranger.Err.Error()
	case errors.As(err, &errno):
		return Dead, errno.Error()
	case errors.As(err, &connect) && connect.Op == "dial" && connect.Timeout():
		return Dead, "the connection times out"
	case errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded):
		if c.ended.Load() {
			return Starting, notYet
		}
		return Unready, fmt.Sprintf("/readyz: no answer in %s", c.timing.answer)
	case errors.As(err, &request):
		return Dead, request.Err.Error()
	}
	return Dead, err.Error()
}

// dial connects so that the death of the other machine is noticed; see checker.
func (c *checker) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	authority, err := os.ReadFile(c.ca) // again for each connection: it may be replaced
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, &os.PathError{Op: "read certificates", Path: c.ca, Err: errors.New("there is none in it")}
	}
	d := net.Dialer{
		Timeout:         c.timing.connect,
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 2},
		// Between one interval and two, of which the kernel makes two: it looks at the
		// end of each (net/ipv4/tcp_timer.c, tcp_keepalive_timer). For a request it is
		// the time for three packets.
		Control: userTimeout(1100 * time.Millisecond),
	}
	plain, err := d.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	c.kept.Store(plain.(*net.TCPConn))
	if c.ended.Load() {
		defer time.AfterFunc(c.timing.recheck, c.begins).Stop()
	}
	conn := tls.Client(watched{plain, c.hurry}, &tls.Config{RootCAs: roots, ServerName: c.addr.Addr().String(), MinVersion: tls.VersionTLS12})
	// A process that hangs has a kernel that accepts.
	err = errors.Join(plain.SetDeadline(time.Now().Add(c.timing.answer)), conn.HandshakeContext(ctx), plain.SetDeadline(time.Time{}))
	if err != nil {
		plain.Close()
		return nil, err
	}
	return conn, nil
}

// watched is a connection whose end is noticed also while no request is under way:
// http.Transport always reads.
type watched struct {
	net.Conn
	ended func()
}

func (w watched) Read(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	if err != nil {
		w.ended()
	}
	return n, err
}
