// SPDX-License-Identifier: Apache-2.0

// Package adopt plans how muster's services replace those of a running kubeadm cluster, and finds what is
// in the way (docs/development/decisions.md). The tasks are those of an install, in
// another order and with steps that end kubeadm's programs.
//
// On hosts it owns /etc/muster/adopting, /etc/kubernetes/kubeadm, /var/lib/etcd/kubeadm-snapshot.db and
// the drop-ins that hide those of packages.
//
// An ordinary apply follows. /etc/muster/adopting makes all other goals refuse meanwhile. The journal marks
// kubeadm's data as inherited, so that a reset deletes them instead of restoring a part.
package adopt
