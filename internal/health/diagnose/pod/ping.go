// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// ping tests whether a host answers at all. Firewalls often drop either pings or connections to
// a port, so one of both is enough; the refusal of a connection is an answer, too.
func ping(ctx context.Context, to netip.AddrPort) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan error, 2)
	go func() { answers <- repeat(ctx, func(ctx context.Context) error { return pingICMP(ctx, to.Addr()) }) }()
	go func() {
		answers <- repeat(ctx, func(ctx context.Context) error {
			conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", to.String())
			if errors.Is(err, syscall.ECONNREFUSED) {
				return nil
			}
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}()
	first := <-answers
	if first == nil {
		return nil
	}
	return <-answers
}

// protocol numbers of ICMP (IANA).
const (
	protocolICMP   = 1
	protocolICMPv6 = 58
)

// pingICMP sends an echo request and waits for the answer.
func pingICMP(ctx context.Context, to netip.Addr) error {
	network, local, protocol := "ip4:icmp", "0.0.0.0", protocolICMP
	var request, reply icmp.Type = ipv4.ICMPTypeEcho, ipv4.ICMPTypeEchoReply
	if to.Is6() {
		network, local, protocol = "ip6:ipv6-icmp", "::", protocolICMPv6
		request, reply = ipv6.ICMPTypeEchoRequest, ipv6.ICMPTypeEchoReply
	}
	conn, err := icmp.ListenPacket(network, local)
	if err != nil {
		return fmt.Errorf("open a socket for ICMP: %w", err)
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	mark := rand.Text() // every socket receives the answers for all
	message := icmp.Message{Type: request, Body: &icmp.Echo{ID: os.Getpid() & 0xffff, Data: []byte(mark)}}
	packet, err := message.Marshal(nil)
	if err != nil {
		return err
	}
	if _, err := conn.WriteTo(packet, &net.IPAddr{IP: to.AsSlice(), Zone: to.Zone()}); err != nil {
		return err
	}
	answer := make([]byte, 1500)
	for {
		n, _, err := conn.ReadFrom(answer)
		if err != nil {
			return err
		}
		got, err := icmp.ParseMessage(protocol, answer[:n])
		if err != nil {
			continue
		}
		if echo, ok := got.Body.(*icmp.Echo); ok && got.Type == reply && string(echo.Data) == mark {
			return nil
		}
	}
}
