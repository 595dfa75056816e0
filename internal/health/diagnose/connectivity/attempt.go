// SPDX-License-Identifier: Apache-2.0

package connectivity

import (
	"net/netip"

	"github.com/muster-project/muster/internal/health/diagnose"
)

// EchoPort is the port of test pods and of the test Service, by TCP and UDP. They return what they
// receive (RFC 862).
const EchoPort = 7

// Way is how a connection is tested.
type Way string

// The ways.
const (
	// Ping tests whether a host answers at all: to an ICMP echo request, or at a TCP port, even
	// with a refusal.
	Ping Way = "ping"
	// Echo tests whether a TCP connection returns what is sent.
	Echo Way = "echo"
	// Size searches for the largest packet that an address returns by UDP.
	Size Way = "size"
	// Name looks up a name.
	Name Way = "name"
)

// Attempt is a connection that a node tries, or its test pod.
type Attempt struct {
	Way     Way
	FromPod bool `json:",omitempty"`
	To      netip.AddrPort
	Name    string `json:",omitempty"` // for Name, with the final dot
}

// Result is what came of an Attempt.
type Result struct {
	Cause string `json:",omitempty"` // why it failed; empty if it did not
	// MTU is the size of the largest packet that arrived, and Full that of the largest one that
	// the interface sends, in bytes with all headers of IP. Only Size has them.
	MTU, Full int `json:",omitempty"`
}

func (r Result) works() bool { return r.Cause == "" && r.MTU == r.Full }

// ServiceSpec describes a Service for test pods.
type ServiceSpec struct {
	Endpoints []netip.Addr
	// Nodes has the node of each endpoint. A proxy masquerades the connection of a pod to itself
	// only if the endpoint names the proxy's node.
	Nodes    map[netip.Addr]string
	Headless bool // otherwise its type is NodePort
	// ForDNS replaces the other fields: the Service leads to TCP port 53 of CoreDNS. It has no name if a policy or a quota denies it.
	ForDNS bool
}

// Service is a Service whose endpoints are test pods. It is of the type NodePort, or headless.
type Service struct {
	Name      string       // in namespace kube-system
	Addresses []netip.Addr // one for each family of the cluster; none if it is headless
	// NodePort leads to EchoPort, and DiscardNodePort to DiscardPort.
	NodePort, DiscardNodePort uint16
}

// Pod is a node's test pod.
type Pod struct {
	diagnose.Pod
	// Absent is set if the node does not answer, or has no muster-node that could test.
	Absent bool
}
