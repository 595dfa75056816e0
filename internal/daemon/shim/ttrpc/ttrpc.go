// SPDX-License-Identifier: Apache-2.0

// Package ttrpc implements the protocol between containerd and its shims, as
// github.com/containerd/ttrpc does (channel.go, request.proto), for calls with
// one request and one response.
package ttrpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// Types of frames.
const (
	RequestFrame  = 1 // an api.Request
	ResponseFrame = 2 // an api.Response
)

const (
	headerSize = 10
	maxPayload = 4 << 20
)

// ErrTooLong reports a frame that is longer than the protocol allows.
var ErrTooLong = errors.New("ttrpc: frame of more than 4 MiB")

// Frame is one message on a connection. A client numbers its requests with
// increasing odd streams, and a response has the stream of its request.
type Frame struct {
	Stream  uint32
	Type    uint8
	Payload []byte
}

// Append appends the encoded frame to b.
func (f Frame) Append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.Payload)))
	b = binary.BigEndian.AppendUint32(b, f.Stream)
	return append(append(b, f.Type, 0), f.Payload...)
}

// Buffer reads frames. It keeps an incomplete frame when reading is interrupted.
type Buffer struct{ data []byte }

// Rest returns the read part of an incomplete frame.
func (b *Buffer) Rest() []byte { return b.data }

// SetRest continues with the rest of another Buffer.
func (b *Buffer) SetRest(data []byte) { b.data = data }

// Next reads one frame. After ErrTooLong the frame has its stream and type, and
// the next one can be read.
func (b *Buffer) Next(r io.Reader) (Frame, error) {
	if err := b.fill(r, headerSize); err != nil {
		return Frame{}, err
	}
	length := int(binary.BigEndian.Uint32(b.data))
	f := Frame{Stream: binary.BigEndian.Uint32(b.data[4:]), Type: b.data[8]}
	if length > maxPayload {
		b.data = nil
		if _, err := io.CopyN(io.Discard, r, int64(length)); err != nil {
			return Frame{}, err
		}
		return f, ErrTooLong
	}
	if err := b.fill(r, headerSize+length); err != nil {
		return Frame{}, err
	}
	f.Payload, b.data = b.data[headerSize:], nil
	return f, nil
}

// fill reads until the buffer has size bytes.
func (b *Buffer) fill(r io.Reader, size int) error {
	if len(b.data) >= size {
		return nil
	}
	have := len(b.data)
	b.data = append(make([]byte, 0, size), b.data...)[:size]
	n, err := io.ReadFull(r, b.data[have:])
	b.data = b.data[:have+n]
	if errors.Is(err, io.EOF) && have > 0 {
		err = io.ErrUnexpectedEOF
	}
	return err
}

// Read reads one frame from a connection, without keeping an incomplete one.
func Read(r io.Reader) (Frame, error) {
	var b Buffer
	return b.Next(r)
}

// Client makes calls, one after the other.
type Client struct {
	conn   *net.UnixConn
	stream uint32
}

// Dial connects to a socket.
func Dial(path string, timeout time.Duration) (*Client, error) {
	conn, err := net.DialTimeout("unix", path, timeout)
	if err != nil {
		return nil, err
	}
	return &Client{conn: conn.(*net.UnixConn)}, nil
}

// Peer returns the process ID of the server.
func (c *Client) Peer() (pid int, err error) {
	peer, err := PeerOf(c.conn)
	if err != nil {
		return 0, err
	}
	return int(peer.Pid), nil
}

// PeerOf returns the process at the other end of a local socket, and its user
// (SO_PEERCRED, unix(7)).
func PeerOf(conn syscall.Conn) (peer *unix.Ucred, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	var optErr error
	err = raw.Control(func(fd uintptr) { peer, optErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	return peer, errors.Join(err, optErr)
}

// Close ends the connection.
func (c *Client) Close() error { return c.conn.Close() }

// Call sends a request and decodes the response into out. If the server returned
// the error, it is an *api.Status; after any other error the connection cannot be
// used.
func (c *Client) Call(r *api.Request, out wire.Message, timeout time.Duration) error {
	if err := c.conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	c.stream += 2
	request := Frame{Stream: c.stream - 1, Type: RequestFrame, Payload: wire.Marshal(r)}
	if _, err := c.conn.Write(request.Append(nil)); err != nil {
		return err
	}
	answer, err := Read(c.conn)
	if err != nil {
		return fmt.Errorf("%s: wait for the answer: %w", r.Method, err)
	}
	if answer.Stream != request.Stream || answer.Type != ResponseFrame {
		return fmt.Errorf("%s: a response on stream %d of type %d", r.Method, answer.Stream, answer.Type)
	}
	var response api.Response
	if err := wire.Unmarshal(answer.Payload, &response); err != nil {
		return err
	}
	if response.Status.Code != api.OK {
		return &response.Status
	}
	return wire.Unmarshal(response.Payload, out)
}
