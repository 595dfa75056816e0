// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"io"
	"net"

	"github.com/muster-project/muster/internal/agent/protocol"
)

// listen opens ports until the call ends, so that other hosts can test whether they reach
// them. A UDP client that sends the password receives it back; others get no answer.
func listen(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	var open []io.Closer
	defer func() {
		for _, c := range open {
			_ = c.Close() // no data can be lost
		}
	}()
	var state protocol.Listening
	for _, port := range r.Ports {
		l, err := serve(ctx, port, r.Data)
		if err != nil {
			state.Taken = append(state.Taken, port)
			continue
		}
		open = append(open, l)
	}
	if err := w.Event(state); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

func serve(ctx context.Context, port protocol.Port, password []byte) (io.Closer, error) {
	var config net.ListenConfig
	if port.Network == "tcp" {
		l, err := config.Listen(ctx, "tcp", port.At.String())
		if err == nil {
			go greetAll(l, password)
		}
		return l, err
	}
	conn, err := config.ListenPacket(ctx, "udp", port.At.String())
	if err == nil {
		go returnAll(conn, password)
	}
	return conn, err
}

// greetAll sends the password to every client that connects.
func greetAll(l net.Listener, password []byte) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		_, _ = conn.Write(password) // a client that has disconnected needs no answer
		_ = conn.Close()
	}
}

// returnAll answers packets that begin with the password. The answer is the password
// alone, so it is never larger than the packet, and cannot amplify an attack.
func returnAll(conn net.PacketConn, password []byte) {
	packet := make([]byte, 64<<10)
	for {
		n, from, err := conn.ReadFrom(packet)
		if err != nil {
			return
		}
		if len(password) > 0 && bytes.HasPrefix(packet[:n], password) {
			_, _ = conn.WriteTo(password, from) // the client repeats its packet
		}
	}
}
