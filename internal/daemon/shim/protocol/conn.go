// SPDX-License-Identifier: Apache-2.0

package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// Kind is the type of a message.
type Kind uint8

// Messages to the worker: first the existing state, then each change.
const (
	KindRecord Kind = iota + 1 // a Record
	KindHeld                   // a Held with its file
	KindBegin                  // end of the state; no message
	KindCall                   // a Call
	KindHangup                 // a Hangup
	KindExit                   // an Exit
	KindResult                 // a Result with its files
	KindDone                   // a Done
	KindPing                   // the worker replies with KindReady; no message
)

// Messages to the supervisor.
const (
	KindReady    Kind = iota + 101 // the worker receives messages; no message
	KindCommand                    // a Command with its files
	KindSignal                     // a Signal
	KindExecFifo                   // an ExecFifo
	KindCommit                     // a Commit with its files
)

// Held is the name of a file that is sent with the message.
type Held struct{ Name string }

// Fields is the message's table.
func (m *Held) Fields() []any { return []any{&m.Name} }

const (
	headerSize = 6 // length, kind, number of files
	// maxFiles is the maximum number of files in one message of the kernel
	// (include/net/scm.h, SCM_MAX_FD).
	maxFiles = 253
)

// Conn transfers messages and open files between two processes on one computer.
// Several goroutines may send, one may receive.
type Conn struct {
	conn *net.UnixConn
	mu   sync.Mutex // one message at a time
	in   []byte     // received, but not returned yet
	fds  []int      // likewise

	data, rights []byte // buffers for one read
}

// NewConn returns a connection over one end of a socket pair, which it closes.
func NewConn(f *os.File) (*Conn, error) {
	defer f.Close() //nolint:errcheck // the connection has a duplicate
	c, err := net.FileConn(f)
	if err != nil {
		return nil, fmt.Errorf("the socket to the other process: %w", err)
	}
	conn, ok := c.(*net.UnixConn)
	if !ok {
		return nil, errors.Join(fmt.Errorf("the socket to the other process is a %T", c), c.Close())
	}
	return &Conn{conn: conn}, nil
}

// Close closes the connection, which ends Receive.
func (c *Conn) Close() error { return c.conn.Close() }

// Send sends a message, which may be nil, and duplicates of open files.
func (c *Conn) Send(k Kind, m wire.Message, fds ...int) error {
	if m == nil {
		return c.SendEncoded(k, nil, fds...)
	}
	return c.SendEncoded(k, wire.Marshal(m), fds...)
}

// SendEncoded is Send for an encoded message.
func (c *Conn) SendEncoded(k Kind, message []byte, fds ...int) error {
	if len(fds) > maxFiles {
		return fmt.Errorf("%d files in one message: the kernel allows %d", len(fds), maxFiles)
	}
	frame := append(make([]byte, headerSize, headerSize+len(message)), message...)
	binary.BigEndian.PutUint32(frame, uint32(len(message)))
	frame[4], frame[5] = byte(k), byte(len(fds))
	var rights []byte
	if len(fds) > 0 {
		rights = unix.UnixRights(fds...)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n, _, err := c.conn.WriteMsgUnix(frame, rights, nil)
	if err == nil && n < len(frame) {
		_, err = c.conn.Write(frame[n:])
	}
	return err
}

// Descriptors returns the files' descriptors, which are valid while the files are
// open. Unlike File.Fd it does not make them blocking.
func Descriptors(files []*os.File) ([]int, error) {
	fds := make([]int, len(files))
	for i, f := range files {
		raw, err := f.SyscallConn()
		if err == nil {
			err = raw.Control(func(fd uintptr) { fds[i] = int(fd) })
		}
		if err != nil {
			return nil, fmt.Errorf("use file %s: %w", f.Name(), err)
		}
	}
	return fds, nil
}

// Receive returns the next message, still encoded, and its open files, which the
// caller must close. It returns io.EOF when the other process has ended.
func (c *Conn) Receive() (Kind, []byte, []int, error) {
	for {
		if len(c.in) >= headerSize {
			length := headerSize + int(binary.BigEndian.Uint32(c.in))
			if len(c.in) >= length {
				k, message, n := Kind(c.in[4]), c.in[headerSize:length:length], int(c.in[5])
				c.in = c.in[length:]
				fds, err := c.take(n)
				return k, message, fds, err
			}
		}
		if err := c.fill(); err != nil {
			return 0, nil, nil, err
		}
	}
}

func (c *Conn) take(n int) ([]int, error) {
	if n > len(c.fds) {
		return nil, fmt.Errorf("a message with %d files came with %d: out of file descriptors?", n, len(c.fds))
	}
	fds := c.fds[:n:n]
	c.fds = c.fds[n:]
	return fds, nil
}

// fill reads the available data.
func (c *Conn) fill() error {
	if c.data == nil {
		c.data, c.rights = make([]byte, 16<<10), make([]byte, unix.CmsgSpace(maxFiles*4))
	}
	n, oobn, _, _, err := c.conn.ReadMsgUnix(c.data, c.rights)
	if err != nil {
		return err
	}
	if n == 0 {
		return io.EOF
	}
	c.in = append(c.in, c.data[:n]...)
	if oobn == 0 {
		return nil
	}
	messages, err := unix.ParseSocketControlMessage(c.rights[:oobn])
	if err != nil {
		return fmt.Errorf("receive files: %w", err)
	}
	for _, m := range messages {
		fds, err := unix.ParseUnixRights(&m)
		if err != nil {
			return fmt.Errorf("receive files: %w", err)
		}
		c.fds = append(c.fds, fds...)
	}
	return nil
}
