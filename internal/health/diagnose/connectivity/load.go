// SPDX-License-Identifier: Apache-2.0

package connectivity

import (
	"net/netip"
	"time"
)

// DiscardPort is the TCP port of test pods and of test Services that receives any amount of data and
// answers nothing (RFC 863).
const DiscardPort = 9

// Reservation is the UID for which addresses of the machines' network are reserved. A test pod without
// one has those of the pod network.
type Reservation string

// Load is a path through the network that a node measures.
type Load struct {
	// FromPod selects a pod that exists meanwhile as the client, instead of the host.
	FromPod       bool `json:",omitempty"`
	Echo, Discard netip.AddrPort
	// Name is looked up at DNS for each request, which is sent to the address that it has. Without a
	// name requests are sent to Echo.
	Name string `json:",omitempty"` // with the final dot
	DNS  netip.AddrPort
}

// Speed is what a node has measured. Times are in seconds.
type Speed struct {
	// MTU is the size of the largest packet of the path, in bytes with all headers of IP.
	MTU int `json:"mtu"`
	// BitsPerSecond is what one TCP connection has carried.
	BitsPerSecond float64 `json:"bitsPerSecond"`
	// Latency and Latency99 are the median and the 99th percentile of the times until one byte has
	// returned on an open connection.
	Latency   float64 `json:"latencySeconds"`
	Latency99 float64 `json:"latency99Seconds"`
	// RequestsPerSecond is how many connections several clients have opened, used for one byte and closed.
	RequestsPerSecond float64 `json:"requestsPerSecond"`
	// Problem is why a value is missing.
	Problem string `json:"problem,omitempty"`
}

const (
	// ValuesMeasured is how many values a Load has, which are measured one after another.
	ValuesMeasured = 3
	// LongestMeasurement is the longest time for each value.
	LongestMeasurement = 10 * time.Second
)
