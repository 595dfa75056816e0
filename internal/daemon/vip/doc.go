// SPDX-License-Identifier: Apache-2.0

// Package vip keeps one address per IP family on exactly one of the control
// planes, where clients outside of the cluster find the API.
//
// The hosts elect the active one among themselves, as in VRRP (RFC 9568): each
// sends an [Advert] to every other host four times a second, and a host that
// receives none from an active host for 1.25 s takes the address. An election
// through etcd would be slow when a control plane fails, because etcd may have to
// elect its own leader first. Adverts are signed UDP packets to single addresses,
// because many networks carry no multicast.
//
// Known problems of VRRP, and how this package avoids them:
//
//   - A firewall drops the adverts, and two hosts take the address. So a host first
//     connects to the address, and does not take it if an API server of this cluster
//     answers.
//   - A host resumes after a pause, or its link recovers, and it still has the
//     address. The adverts of its successor have a later term, and it releases the
//     address at once.
//   - Neighbours keep the hardware address of the previous host in their caches. So
//     the active host announces the address again whenever it receives the advert of
//     another active host.
//   - The program hangs or is killed, and the address stays. The kernel removes it
//     3 s after its last renewal.
//   - The host's own connections use the address as their source, and break when it
//     moves. See [Linux] for how the kernel is prevented from choosing it.
//   - The address returns to a host as soon as that host recovers, and moves again if
//     it fails again. So the address stays on the active host until that one fails.
//   - All API servers are overloaded, and each fails its checks at times. The address
//     would move every few seconds, and break all connections each time. So a host
//     whose API server was only slow waits longer before it gives the address up.
//   - A planned restart of the API server or of this service, or some seconds of overload,
//     move the address, which resets connections with requests in them. So the host keeps the
//     address then, and forwards new connections to another API server until its own is ready again.
package vip
