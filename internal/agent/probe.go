// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/poll"
)

// A probe has probeRounds pairs of packets. If probesEnough with the hosts' addresses arrive and none
// with those of pods, that is not by chance.
const (
	probeRounds  = 10
	probesEnough = 7
	probePause   = 10 * time.Millisecond
)

// The payload of a probe follows the headers of IP and UDP: the password, the ID, and 1 for addresses of pods.
const (
	payloadAt4  = 20 + 8
	payloadAt6  = 40 + 8
	payloadSize = protocol.ProbePasswordSize + 4 + 1
)

// probe answers the calls that send and capture probes.
func probe(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	if len(r.Data) != protocol.ProbePasswordSize {
		return fmt.Errorf("the password of probes has %d bytes instead of %d", len(r.Data), protocol.ProbePasswordSize)
	}
	if r.Op == protocol.OpCapture {
		return captureProbes(ctx, r.Data, func(a protocol.Arrival) error { return w.Event(a) })
	}
	sent, err := sendProbes(ctx, r.Probes, r.Data)
	return answer(w, sent, err)
}

// sendProbes sends the probes to hosts without a router in between, and returns their IDs. It leaves out
// those that this host refuses to send, as that shows nothing about the network.
func sendProbes(ctx context.Context, probes []protocol.Probe, password []byte) ([]uint32, error) {
	probes = slices.DeleteFunc(slices.Clone(probes), func(p protocol.Probe) bool { return !direct(p.To.Addr()) })
	for round := 0; round < probeRounds && len(probes) > 0; round++ {
		probes = slices.DeleteFunc(probes, func(p protocol.Probe) bool {
			payload := binary.BigEndian.AppendUint32(slices.Clone(password), p.ID)
			return errors.Join(
				sendRaw(p.To.Addr(), udpPacket(p.FromPod, p.ToPod, p.To.Port(), append(payload, 1))),
				sendRaw(p.To.Addr(), udpPacket(p.From, p.To.Addr(), p.To.Port(), append(payload, 0))),
			) != nil
		})
		if !poll.Sleep(ctx, probePause) {
			return nil, context.Cause(ctx)
		}
	}
	sent := make([]uint32, len(probes))
	for i, p := range probes {
		sent[i] = p.ID
	}
	return sent, nil
}

// sendRaw sends an IP packet to a neighbour, whichever destination its header has: for IPPROTO_RAW the kernel
// takes the address of sendto as the next hop (FLOWI_FLAG_KNOWN_NH in net/ipv4/raw.c and net/ipv6/raw.c).
func sendRaw(via netip.Addr, packet []byte) error {
	family, to := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: via.As16()})
	if via.Is4() {
		family, to = unix.AF_INET, &unix.SockaddrInet4{Addr: via.As4()}
	}
	fd, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_RAW)
	if err != nil {
		return err
	}
	return errors.Join(unix.Sendto(fd, packet, 0, to), unix.Close(fd))
}

// udpPacket returns an IP packet with a datagram from and to a port (RFC 768, 791, 8200). The kernel fills in
// the checksum of an IPv4 header (raw(7)).
func udpPacket(from, to netip.Addr, port uint16, payload []byte) []byte {
	be := binary.BigEndian
	size := uint16(8 + len(payload))
	udp := append(be.AppendUint16(be.AppendUint16(be.AppendUint16(nil, port), port), size), 0, 0)
	udp = append(udp, payload...)
	addresses := slices.Concat(from.AsSlice(), to.AsSlice())
	sum := uint32(unix.IPPROTO_UDP) + uint32(size)
	for i, b := range slices.Concat(addresses, udp) {
		sum += uint32(b) << (8 * (1 - i%2))
	}
	be.PutUint16(udp[6:], 0xffff-uint16(sum%0xffff)) // the complement of the sum in ones' complement, and never 0
	const hops = 64
	if from.Is4() {
		return slices.Concat(be.AppendUint16([]byte{0x45, 0}, 20+size), []byte{0, 0, 0, 0, hops, unix.IPPROTO_UDP, 0, 0}, addresses, udp)
	}
	return slices.Concat(be.AppendUint16([]byte{0x60, 0, 0, 0}, size), []byte{unix.IPPROTO_UDP, hops}, addresses, udp)
}

// captureProbes reports the probes that arrive until ctx ends, after an empty Arrival.
func captureProbes(ctx context.Context, password []byte, report func(protocol.Arrival) error) error {
	socket, err := probeSocket(password)
	if err != nil {
		return fmt.Errorf("open a packet socket: %w", err)
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { _ = socket.SetReadDeadline(time.Unix(1, 0)) })()
	// A packet is captured on each device that it passes, such as a bond and its port. It counts once.
	type copyOf struct {
		protocol.Arrival
		device int
	}
	counts := map[copyOf]int{}
	raw, err := socket.SyscallConn()
	if err == nil {
		err = report(protocol.Arrival{})
	}
	for packet := make([]byte, payloadAt6+payloadSize); err == nil; {
		var n int
		var from unix.Sockaddr
		var failed error
		err = raw.Read(func(fd uintptr) bool {
			n, from, failed = unix.Recvfrom(int(fd), packet, 0)
			return !errors.Is(failed, unix.EAGAIN)
		})
		link, _ := from.(*unix.SockaddrLinklayer)
		if err = errors.Join(err, failed); err != nil || link == nil || link.Pkttype != unix.PACKET_HOST {
			continue
		}
		if _, rest, _ := bytes.Cut(packet[:n], password); len(rest) >= 5 {
			c := copyOf{protocol.Arrival{ID: binary.BigEndian.Uint32(rest), Pods: rest[4] == 1}, link.Ifindex}
			if counts[c]++; c.Pods && counts[c] == 1 || !c.Pods && counts[c] == probesEnough {
				err = report(c.Arrival)
			}
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// probeSocket returns a packet socket for the packets whose payload begins like the password. It receives them
// before the host's firewall and rp_filter, which may drop probes and will not drop packets of pods (packet(7)).
func probeSocket(password []byte) (*os.File, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0) // which receives nothing before bind
	if err != nil {
		return nil, err
	}
	const load, equals, accept = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, unix.BPF_RET | unix.BPF_K
	word := binary.BigEndian.Uint32(password)
	filter := []unix.SockFilter{
		{Code: load, K: payloadAt4}, {Code: equals, K: word, Jt: 2},
		{Code: load, K: payloadAt6}, {Code: equals, K: word, Jf: 1},
		{Code: accept, K: payloadAt6 + payloadSize}, {Code: accept, K: 0},
	}
	err = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL})})
	}
	if err == nil {
		// The probes of all neighbours arrive at once. The usual size does for fewer of them.
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 2<<20)
		return os.NewFile(uintptr(fd), "probes"), nil
	}
	return nil, errors.Join(err, unix.Close(fd))
}
