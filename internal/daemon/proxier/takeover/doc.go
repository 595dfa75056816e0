// SPDX-License-Identifier: Apache-2.0

// Package takeover removes what kube-proxy left on a host, once another proxy
// handles the Services there.
//
// kube-proxy leaves its whole state in the kernel when it ends. This makes a
// takeover without interruption possible: its rules handle traffic until those of
// the successor are complete. Then they must be removed, because they would send
// new connections to endpoints that no longer exist.
//
//   - [System.Find] lists the state that is left, of all modes of kube-proxy: its
//     chains in iptables (nft and legacy) and the rules that jump to them, its
//     nftables tables, its ipsets, its packet counters, kube-ipvs0, and its virtual
//     servers.
//   - [System.Clear] removes it, in an order in which no remaining object refers to a
//     removed one.
//   - [Handover] repeats both until nothing is left: virtual servers with open
//     connections are kept until these end.
//
// # Established connections
//
// In the iptables and nftables modes a connection is in the connection tracking
// table, which rewrites its packets even without the rule that created the entry. In
// ipvs mode it is in IPVS. The successor takes over the virtual servers that it
// serves; the others get weight 0 and are deleted when their connections have ended.
// An address of kube-ipvs0 stays while sockets of the host are bound to it.
//
// # What belongs to kube-proxy
//
// Names decide: the kubelet has chains of its own with similar names (KUBE-FIREWALL,
// KUBE-KUBELET-CANARY, KUBE-IPTABLES-HINT), and so do network policy engines; those
// are not in the list here. A virtual server is kube-proxy's if its address is one of
// kube-ipvs0's, or if it is on an address of this host with a port that kube-proxy's
// ipsets list as a NodePort. Virtual servers of other programs stay.
package takeover
