// SPDX-License-Identifier: Apache-2.0

// Package leave plans how hosts stop being part of a cluster: what the other phases
// have done to a host is undone, and the cluster forgets its node.
//
// # What a reset promises
//
// A reset is a plan (phases/leave) of steps that the agent executes with its journal (step.Undo); services lists what
// services leave in the kernel. Rules in ufw and firewalld and the SELinux module are removed. The journal is replayed
// backwards, which restores files, modes, owners, sysctls and units. Directories of data (/var/lib/etcd,
// /var/lib/kubelet, /var/lib/containerd, …) are deleted, or emptied if they existed before the install: a plain
// directory, a link to another disk, a mount point. What such a directory held before is in the journal and stays.
// Nothing is deleted across a mount: what the kubelet and containerd mounted is unmounted, a file system that was
// mounted there by another program or an administrator is left as it is and named. On a host where muster has started
// no service, containers and networks belong to other programs and are not touched. At the end the host is compared
// with a snapshot from before the first write: names, modes and sizes of files, never their contents, and one file
// system at a time.
package leave
