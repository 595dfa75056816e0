// SPDX-License-Identifier: Apache-2.0

package supervisor

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// console is a socket on which an OCI runtime sends the controlling side of a
// terminal (runc, documentation of terminals, detached mode).
type console struct {
	listener *net.UnixListener
}

// listenConsole creates the socket. It returns nil if path is empty.
func listenConsole(path string) (*console, error) {
	if path == "" {
		return nil, nil
	}
	os.Remove(path)
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, fmt.Errorf("create the console socket: %w", err)
	}
	return &console{l}, nil
}

func (c *console) close() {
	if c != nil {
		c.listener.Close() //nolint:errcheck // removes the socket as well
	}
}

// handedOver is how long it may take to receive a terminal that was sent before
// the runtime ended.
const handedOver = 2 * time.Second

// receive returns the terminal that the runtime sent before it ended.
func (c *console) receive() (fd int, err error) {
	if err := c.listener.SetDeadline(time.Now().Add(handedOver)); err != nil {
		return -1, err
	}
	conn, err := c.listener.AcceptUnix()
	if err != nil {
		return -1, err
	}
	defer conn.Close() //nolint:errcheck // only read from
	if err := conn.SetDeadline(time.Now().Add(handedOver)); err != nil {
		return -1, err
	}
	name, rights := make([]byte, 4096), make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := conn.ReadMsgUnix(name, rights)
	if err != nil {
		return -1, err
	}
	messages, err := unix.ParseSocketControlMessage(rights[:n])
	if err != nil {
		return -1, err
	}
	if len(messages) != 1 {
		return -1, errors.New("no file received")
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil || len(fds) != 1 {
		closeAll(fds)
		return -1, errors.Join(err, fmt.Errorf("%d files received, want 1", len(fds)))
	}
	return fds[0], unix.SetNonblock(fds[0], true)
}
