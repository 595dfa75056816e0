// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/muster-project/muster/internal/health/fault"
)

// Pod is the result of starting a test pod.
type Pod struct {
	Addresses []netip.Addr `json:",omitempty"` // none if it did not start
	Finding   *Finding     `json:",omitempty"` // why it did not start
	Stray     *Finding     `json:",omitempty"` // about the addresses of the host's other pods
	Log       *Finding     `json:",omitempty"` // why its log cannot be read
	Creating  bool         `json:",omitempty"` // the kubelet has accepted it, and has neither started it nor warned about it
	UID       string       `json:",omitempty"` // if it is in the API
}

// Aims are the addresses that a pod should reach.
type Aims struct {
	Pods []Peer
	API  []netip.AddrPort
	CA   string // path of the CA certificate for the API server
	DNS  []netip.AddrPort
	Name string // name to look up, with the final dot
	// NewName and NewService are those of a Service that was created just now, so that no cache has it. They may be empty.
	NewName    string         `json:",omitempty"`
	NewService netip.AddrPort `json:",omitzero"`
	// FromHost also looks up Name from the host's own network.
	FromHost bool `json:",omitempty"`
}

// Peer is a pod on another node.
type Peer struct {
	Host      string
	Addresses []netip.Addr
}

// Reached is what a pod reached; the findings are about the rest.
type Reached struct {
	Pods     int // on how many other nodes
	API, DNS bool
	Findings []Finding
}

// Apart is the finding that a pod does not reach another node's pod; route is
// this host's route to it.
func Apart(peer string, at netip.Addr, err error, route string) *Finding {
	return About(peer, fault.PodsApart, fmt.Sprintf("a pod does not reach pods of %s (%s): %s", peer, at, Reason(err)), route)
}

// Narrow is the finding that only small packets reach another node's pods.
func Narrow(peer string, at netip.Addr, err error) *Finding {
	return About(peer, fault.PodsMTU, fmt.Sprintf("small packets reach pods of %s (%s), but full-size packets do not: %s", peer, at, Reason(err)))
}

// NoAPI is the finding that a pod does not reach the API server's Service.
func NoAPI(server netip.AddrPort, err error) *Finding {
	return found(fault.PodAPI, fmt.Sprintf("a pod does not reach the API server at %s: %s", server, Reason(err)))
}

// NoName is the finding that a pod cannot resolve a name, always or sometimes.
func NoName(name string, server netip.AddrPort, failed, asked int, err error) *Finding {
	return found(fault.PodDNS, fmt.Sprintf("a pod does not find %s at %s: %d of %d queries without an answer: %s", name, server, failed, asked, Reason(err)))
}

// Unreachable is the finding that muster cannot log in to a host.
func Unreachable(err error) *Finding {
	return found(fault.HostUnreachable, fmt.Sprintf("muster cannot log in to this host: %v", err))
}

// NotInstalled is the finding that muster has installed nothing on a host.
func NotInstalled() *Finding {
	return found(fault.NotInstalled, "muster has installed nothing on this host")
}

// Ending is the finding that certificates of a host were not renewed in time. files are
// their paths, and end is the earliest expiry.
func Ending(files []string, end, now time.Time) *Finding {
	verb := "expires"
	if end.Before(now) {
		verb = "expired"
	}
	return found(fault.CertificatesEnd, fmt.Sprintf("certificates on this host were not renewed: the first of them %s on %s UTC", verb, end.UTC().Format(time.DateTime)), files...)
}

// NotRenewed is the finding that the last attempt of a host to renew its certificates
// had errors.
func NotRenewed(errors []string) *Finding {
	return found(fault.Renewal, "this host could not renew all its certificates", errors...)
}

// NoBackup is the finding that a control plane creates no backups that can be restored, or
// no copies of them.
func NoBackup(says string, reasons ...string) *Finding {
	return found(fault.BackupFails, says, reasons...)
}

// Absent is the finding that the API has no node for a host.
func Absent(node string) *Finding {
	return found(fault.NodeAbsent, fmt.Sprintf("the cluster has no node %s, although its services run", node))
}

// KubeletUnreached is the finding that API servers cannot use a node's kubelet, with the error of each.
func KubeletUnreached(errors []string) *Finding {
	return found(fault.KubeletUnreached, "an API server does not reach its kubelet", errors...)
}

// OtherMark is the finding that a machine's mark does not fit the inventory or this muster; nil without an error.
func OtherMark(err error) *Finding {
	if err == nil {
		return nil
	}
	return found(fault.OtherMark, "the identity that is recorded on this host does not match the inventory", err.Error())
}

// OtherRelease is the finding that a host has a muster-node of another release,
// and was not tested.
func OtherRelease() *Finding {
	return found(fault.OtherRelease, "this host has muster-node from another release of muster, so its pods were not tested")
}

// Untested returns the finding for a node whose CNI plugin may refuse a test pod.
func Untested(plugin string) *Finding {
	return NotTried(fmt.Sprintf("the CNI plugin %s may serve only pods of the API, and none was created", plugin))
}

// NotTried is the finding that a node has no test pod, for a reason that is no fault.
func NotTried(reason string) *Finding { return found(fault.PodsUntested, "no pod was tried: "+reason) }

// Unmended is the finding that the reconciler cannot repair a host's network.
func Unmended(errors []string) *Finding {
	return found(fault.NetworkChanged, "some settings of the pod network are wrong and could not be repaired", errors...)
}

// NoNodes is the finding that the API server does not list the nodes.
func NoNodes(err error) *Finding {
	return found(fault.APIChecks, fmt.Sprintf("the API server does not list the nodes: %v", err))
}
