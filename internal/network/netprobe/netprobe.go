// SPDX-License-Identifier: Apache-2.0

// Package netprobe has the probes of the pod network, from a host or from a pod. Package internal/health/diagnose/pod provides the pod;
// callers choose the targets, and judge the errors.
package netprobe

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"time"
)

// Dial opens a connection from the network that is tested; see net.Dialer.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// Timeout is how long one answer may take. TCP repeats its first packet after one, three and seven seconds.
const Timeout = 10 * time.Second

// exchange calls talk with a connection that has a deadline.
func exchange(ctx context.Context, dial Dial, network string, to netip.AddrPort, talk func(net.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	conn, err := dial(ctx, network, to.String())
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	return talk(conn)
}

// Connect connects to a port. A datagram without an answer may have been received, so only a refusal is an error.
func Connect(ctx context.Context, dial Dial, network string, to netip.AddrPort) error {
	return exchange(ctx, dial, network, to, func(conn net.Conn) error {
		if network != "udp" {
			return nil
		}
		_, err := conn.Write(nil)
		if err = cmp.Or(err, conn.SetDeadline(time.Now().Add(time.Second))); err == nil {
			_, err = conn.Read(make([]byte, 1))
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		return err
	})
}

// Echo sends bytes to an echo server, and compares the response.
func Echo(ctx context.Context, dial Dial, to netip.AddrPort, size int) error {
	return exchange(ctx, dial, "tcp", to, func(conn net.Conn) error {
		sent, got := bytes.Repeat([]byte("muster."), size/7+1)[:size], make([]byte, size)
		written := make(chan error, 1)
		go func() {
			_, err := conn.Write(sent)
			written <- err
		}()
		_, err := io.ReadFull(conn, got)
		if err = errors.Join(err, <-written); err == nil && !bytes.Equal(got, sent) {
			return errors.New("the response differs from the request")
		}
		return err
	})
}

// Handshake verifies the certificate of a TLS server.
func Handshake(ctx context.Context, dial Dial, to netip.AddrPort, name string, roots *x509.CertPool) error {
	return exchange(ctx, dial, "tcp", to, func(conn net.Conn) error {
		return tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: name, MinVersion: tls.VersionTLS12}).Handshake()
	})
}

// Resolver returns a resolver that asks one DNS server.
func Resolver(dial Dial, server netip.AddrPort) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dial(ctx, network, server.String())
	}}
}

// Lookup looks up a name at one DNS server, once, over connections of dial.
func Lookup(ctx context.Context, dial Dial, server netip.AddrPort, name string) error {
	addresses, err := Resolve(ctx, dial, server, name)
	if err == nil && len(addresses) == 0 {
		return fmt.Errorf("%s has no address", name)
	}
	return err
}

// Resolve returns the addresses that one DNS server has for a name, over connections of dial.
func Resolve(ctx context.Context, dial Dial, server netip.AddrPort, name string) ([]netip.Addr, error) {
	addresses, err := Resolver(dial, server).LookupNetIP(ctx, "ip", name)
	for i, a := range addresses {
		addresses[i] = a.Unmap()
	}
	return addresses, err
}
