// SPDX-License-Identifier: Apache-2.0

package workerpool

// The service on control planes.
const (
	Program = "muster-pools"
	Unit    = Program + ".service"
	// Port is where it answers cluster-autoscaler.
	Port = 7447
	// Autoscaler is the name of cluster-autoscaler's certificate, and of the Secret and the ConfigMap for it.
	Autoscaler = "muster-autoscaler"
)

// Its files. ConfigDir is not below /etc/muster, which the sandboxes of other services can read.
const (
	ConfigDir    = "/etc/muster-pools"
	RevisionPath = ConfigDir + "/revision.json"
	SecretsPath  = ConfigDir + "/secrets.json"

	DataDir   = "/var/lib/muster-pools"
	ImagesDir = DataDir + "/images"
	// CopyPath has the ConfigMap as this host has last read it, for repairs without the API.
	CopyPath = DataDir + "/records.json"

	ReportPath = "/run/muster/pools.json"
	// LockPath is the host's lock, which the service shares with the commands of operators.
	LockPath = "/run/muster/lock"
	// YieldPath is written by a command that waits for the host's lock while the service holds it.
	YieldPath = "/run/muster/lock-wanted"
)

// StartupTaint keeps pods from a member until it has passed the probes. By its prefix, cluster-autoscaler counts the node as starting.
const StartupTaint = "startup-taint.cluster-autoscaler.kubernetes.io/muster"

// DriverPath returns the path of the driver of a pool.
func DriverPath(pool string) string { return ConfigDir + "/" + pool + ".driver" }
