// SPDX-License-Identifier: Apache-2.0

// Command muster-etcd is one member of a cluster's etcd: etcd's own server in
// this process, configured by one file.
//
//	muster-etcd serve                run the member (systemd); it forms or joins its cluster
//	muster-etcd health               ask the local member
//	muster-etcd members              who is in the cluster, and how they are
//	muster-etcd what-if remove NAME  would the cluster keep its quorum?
//	muster-etcd what-if recover      can the local member go on alone?
//	muster-etcd remove NAME          remove a member; nothing to do if there is none
//	muster-etcd move-leader [NAME]   make NAME the leader, or anybody but the local member
//	muster-etcd defrag [--force]     give free space back, one member at a time
//	muster-etcd rejoin               let a member that was removed join again
//	muster-etcd recover              make the local member, which does not run, a cluster of its own
//	muster-etcd snapshot FILE        write a snapshot of the local member, and test that it can be restored
//	muster-etcd restore FILE         make the local member, which does not run, a new cluster with the data of a snapshot (- is standard input)
//	muster-etcd version              print the version of etcd in this program
//	muster-etcd complete-upgrade     wait until all members have their data in that version; it cancels a downgrade
//	muster-etcd prepare-downgrade V  let the members convert their data for the minor version before
//
// All take --config and --initial; all but serve and snapshot take -o json, whose types are in
// package etcd.
//
// On control planes it makes the backups of the cluster, configured by backup.yaml
// (package backup):
//
//	muster-etcd backup               take, test, encrypt and copy one
//	muster-etcd snapshots            list the backups of this host
//	muster-etcd verify FILE          restore a snapshot of etcd for a test
//	muster-etcd share                let the hosts of a second site read the backups, by SFTP
//
// On those of large clusters it stores the Events of Kubernetes, configured by flags:
//
//	muster-etcd events               run a server for them, and relay to the one that is in use (systemd)
//
// On the control planes of a second site it keeps copies of them (package internal/backupcopy/standby):
//
//	muster-etcd standby fetch        fetch the newest backup, if it is not here
//	muster-etcd standby status       list the copies, and what is wrong
//	muster-etcd standby test BACKUP  restore a copy for a test; its key is read from standard input
//	muster-etcd standby key          print the public key with which this host logs in
//
// Exit codes: 0 done, or healthy; 1 an error; 2 wrong usage; 3 the member was
// asked, or could not be reached, and is not healthy; 4 refused, because the cluster
// would lose its quorum, or data: the message says what to do first.
package main
