// SPDX-License-Identifier: Apache-2.0

// Package proxier implements Kubernetes Services on one host, with IPVS.
//
// It has three parts, of which only the last one changes the host:
//
//   - [Model] takes Services, EndpointSlices, the Node and ServiceCIDRs as
//     they arrive and keeps the [State] the kernel should hold. An event
//     costs as much as the one Service it touches, at any cluster size.
//   - [Diff] compares two States and returns a [Plan]: changes in an order
//     that never leaves a Service without a real server, never accepts a
//     packet before its Service is complete, and never loses track of what
//     is ours.
//   - [Kernel] applies a Plan. internal/daemon/proxier/kernel does it by netlink,
//     internal/daemon/proxier/proxiertest in memory.
//
// [Proxier] runs them in one loop. The kernel is the only database: at the start
// the loop reads its state, keeps what is right and changes the rest. It never
// flushes anything.
//
// # What is served
//
// ClusterIP, NodePort, external and load balancer addresses; TCP, UDP and
// SCTP; IPv4 and IPv6; ClientIP affinity, source ranges, topology hints,
// terminating endpoints as the last resort. A NodePort is served on the
// node's primary addresses unless the configuration names others.
//
// An external address is no address of this host: only packets to its frontends
// are captured.
//
// # Local traffic policies
//
// Internal: only local endpoints, for every client of the ClusterIP. If only
// other nodes have endpoints, packets are dropped.
//
// External: the same for clients outside the cluster, whose addresses are
// preserved. Pods and the host itself are redirected to the ClusterIP, and so to
// all endpoints ([SetSplit]); if the ClusterIP has local endpoints only, to a
// separate virtual server that accepts only redirected clients ([SplitTarget]).
package proxier
