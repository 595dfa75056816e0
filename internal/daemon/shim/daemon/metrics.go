// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/supervisor"
)

type record = protocol.Record

// Names that Status uses.
const (
	metricPrefix     = "muster_shim_"
	metricContainers = "containers"
	metricRestarts   = "worker_restarts_total"
)

// metrics returns the metrics of the node's service in Prometheus' text format.
func metrics(s *supervisor.Supervisor, r *supervisor.Remote, version string) string {
	n := s.Numbers()
	var b strings.Builder
	fmt.Fprintf(&b, "# HELP muster_shim_info The service's version.\n# TYPE muster_shim_info gauge\nmuster_shim_info{version=%q} 1\n", version)
	for _, m := range []struct {
		name, kind, help string
		value            int64
	}{
		{metricContainers, "gauge", "Containers that the service has.", int64(n.Containers)},
		{"connections", "gauge", "Connections from containerd.", int64(n.Connections)},
		{"calls_open", "gauge", "Calls without a response yet, including waits for the end of a process.", int64(n.Calls)},
		{"calls_total", "counter", "Calls received.", int64(n.CallsTotal)},
		{"events_waiting", "gauge", "Events not sent to containerd yet.", int64(n.Events)},
		{"files_held", "gauge", "Open files of containers.", int64(n.Files)},
		{metricRestarts, "counter", "Workers that ended and were replaced.", r.Started() - 1},
	} {
		name := metricPrefix + m.name
		fmt.Fprintf(&b, "# HELP %s %s\n# TYPE %s %s\n%s %d\n", name, m.help, name, m.kind, name, m.value)
	}
	return b.String()
}

// serveMetrics answers any HTTP request with the text while Serve accepts
// connections, and returns when all are answered. A complete HTTP server would
// use more memory than the service.
func serveMetrics(l *net.UnixListener, text func() string) {
	var answers sync.WaitGroup
	defer answers.Wait()
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
		if err == nil {
			answers.Go(func() { answerMetrics(conn, text()) })
		}
	}
}

func answerMetrics(conn net.Conn, text string) {
	defer conn.Close() //nolint:errcheck // written, or given up
	// An upgrade waits for this connection.
	if err := conn.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return
	}
	// The request ends with an empty line. Its content does not matter.
	request := make([]byte, 0, 4096)
	for !strings.Contains(string(request), "\r\n\r\n") {
		n, err := conn.Read(request[len(request):cap(request)])
		if err != nil || n == 0 {
			return
		}
		request = request[:len(request)+n]
	}
	fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\nContent-Length: %d\r\nConnection: close\r\n\r\n", len(text))
	io.WriteString(conn, text) //nolint:errcheck // the client has gone
}
