// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// longest is the size of the largest packet, which the kernel assembles from several.
	longest = 256 << 10
	// wakeUp is how often a capture checks whether it was ended.
	wakeUp = 200 * time.Millisecond
)

// Capture writes the packets of the current thread's network in the format of pcap, until ctx ends
// or out is closed (https://datatracker.ietf.org/doc/draft-ietf-opsawg-pcap). Call it from Inside.
func Capture(ctx context.Context, out io.Writer) error {
	all := int(binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL)))
	socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, all)
	if err != nil {
		return fmt.Errorf("open a socket for all packets: %w", err)
	}
	defer unix.Close(socket)
	timeout := unix.NsecToTimeval(wakeUp.Nanoseconds())
	if err := unix.SetsockoptTimeval(socket, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &timeout); err != nil {
		return fmt.Errorf("limit how long the socket waits: %w", err)
	}
	const ethernet = 1
	head := binary.LittleEndian.AppendUint32(nil, 0xa1b2c3d4)
	head = binary.LittleEndian.AppendUint16(head, 2)
	head = binary.LittleEndian.AppendUint16(head, 4)
	for _, field := range []uint32{0, 0, longest, ethernet} {
		head = binary.LittleEndian.AppendUint32(head, field)
	}
	if _, err := out.Write(head); err != nil {
		return fmt.Errorf("write the capture: %w", err)
	}
	packet := make([]byte, longest)
	for ctx.Err() == nil {
		n, from, err := unix.Recvfrom(socket, packet, 0)
		if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR) || errors.Is(err, unix.ENETDOWN) {
			continue
		}
		if err != nil {
			return fmt.Errorf("read packets: %w", err)
		}
		if link, ok := from.(*unix.SockaddrLinklayer); ok && link.Pkttype == unix.PACKET_OUTGOING && link.Hatype == unix.ARPHRD_LOOPBACK {
			continue // it is received too
		}
		if _, err := out.Write(record(time.Now(), packet[:n])); err != nil {
			return fmt.Errorf("write the capture: %w", err)
		}
	}
	return nil
}

// record returns a packet with the head that pcap has before it.
func record(at time.Time, packet []byte) []byte {
	var data []byte
	for _, field := range []int64{at.Unix(), int64(at.Nanosecond()) / 1000, int64(len(packet)), int64(len(packet))} {
		data = binary.LittleEndian.AppendUint32(data, uint32(field))
	}
	return append(data, packet...)
}
