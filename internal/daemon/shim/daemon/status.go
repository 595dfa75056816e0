// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

// Status is printed by `status` and shown by `muster status`.
type Status struct {
	Mode           string `json:"mode"` // node, or pod if no service answers
	Containers     int    `json:"containers"`
	WorkerRestarts int    `json:"workerRestarts"`
}

// ReadStatus reads the metrics of the service. It is no error if there is no
// service: then each pod has a shim of its own.
func ReadStatus(metricsSocket string) (Status, error) {
	conn, err := net.DialTimeout("unix", metricsSocket, time.Second)
	if err != nil {
		return Status{Mode: "pod"}, nil
	}
	defer conn.Close() //nolint:errcheck // only read from
	if err := conn.SetDeadline(time.Now().Add(5 * time.Second)); err != nil {
		return Status{}, err
	}
	if _, err := io.WriteString(conn, "GET /metrics HTTP/1.1\r\nHost: shim\r\n\r\n"); err != nil {
		return Status{}, fmt.Errorf("read the metrics of the shim's service: %w", err)
	}
	s := Status{Mode: "node"}
	lines := bufio.NewScanner(conn)
	for lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), " ")
		n, _ := strconv.Atoi(value) // a line without a number has another name
		switch name {
		case metricPrefix + metricContainers:
			s.Containers = n
		case metricPrefix + metricRestarts:
			s.WorkerRestarts = n
		}
	}
	return s, lines.Err()
}
