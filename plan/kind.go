// SPDX-License-Identifier: Apache-2.0

package plan

// TaskKind is what a task does. Decisions about tasks, such as their stage in an upgrade, rest on it and not on their names.
// It is empty for tasks that run the services of a node.
type TaskKind string

// Kinds of the tasks of an install.
const (
	Prepare     TaskKind = "prepare"     // changes no running service
	Upload      TaskKind = "upload"      // stores programs beside those that run
	Images      TaskKind = "images"      // imports images into the container runtime
	Announce    TaskKind = "announce"    // publishes the addresses of a node
	Database    TaskKind = "database"    // runs etcd, or its backups
	Replicas    TaskKind = "replicas"    // keeps backups of other hosts
	Keys        TaskKind = "keys"        // writes the keys that an API server reads at its start
	APIServer   TaskKind = "api-server"  // runs an API server
	Controllers TaskKind = "controllers" // runs clients of the API on a control plane, or writes their objects
)

// Kinds of the tasks that take a host out of service, and return it.
const (
	Drain      TaskKind = "drain"       // evicts the pods of a node
	Quorum     TaskKind = "quorum"      // waits until etcd can do without the host
	Command    TaskKind = "command"     // runs a command of the user
	Reboot     TaskKind = "reboot"      // reboots the host
	Serves     TaskKind = "serves"      // waits until the services of the host work
	Return     TaskKind = "return"      // lets a node take pods again
	Settle     TaskKind = "settle"      // waits until the cluster is ready for the next hosts
	DeleteNode TaskKind = "delete-node" // takes the host out of the API
)
