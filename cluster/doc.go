// SPDX-License-Identifier: Apache-2.0

// Package cluster installs, changes and inspects a cluster. The commands of muster are calls of this package.
//
// Most programs need only these:
//
//   - [Open] and [Cluster.Close]
//   - [Cluster.Check], [Cluster.PreviewApply], [Cluster.Status] and [Cluster.Drift], which change nothing
//   - [Cluster.Init], [Cluster.Apply], [Cluster.Upgrade], [Cluster.Undo] and [Cluster.Reset]
//   - [Cluster.CreateBackup] and [Cluster.Restore]
//
// # Workflows
//
// [Open] reads an inventory file and finds its bundle. A workflow has all checks and guards of its command. It asks
// through [Options.Confirm], reports through [Options.Events], and returns a [Result], also beside an error. After
// a failure or an interruption the same call continues.
//
//   - install and change: [Cluster.Init], [Cluster.Adopt], [Cluster.Apply], [Cluster.Undo], [Cluster.Reset]
//   - versions: [Cluster.Upgrade], [Cluster.Rollback], [Cluster.RollbackEtcd]
//   - hosts: [Cluster.Join], [Cluster.Remove], [Cluster.Replace], [Cluster.Maintain], [Cluster.Roll], [Cluster.Scale]
//   - keys: [Cluster.RotateCA], [Cluster.RotateKeys], [Cluster.Revoke]
//   - disasters: [Cluster.Recover], [Cluster.Restore], [Cluster.SetUpStandby], [Cluster.Failover], [Cluster.Switchover]
//
// They are in the files workflow_*.go. A Cluster runs one at a time.
//
// # Goals
//
// A workflow reaches one or more goals. Observe asks the hosts and the API server, Plan turns that and a [Goal] into
// a plan, and Run executes it; only Run changes the cluster:
//
//	have, err := c.Observe(ctx)
//	p, err := c.Plan(have, cluster.Converge{})
//	report, err := c.Run(ctx, p, nil)
//
// # Replacement of CAs
//
// `muster certs rotate-ca` goes through the steps of cluster.RotateCA. Each is a plan of `muster apply` with a
// phases.Rotation, which says what control planes trust, with which key they sign, and which CA has to have signed the
// certificates of hosts. A certificate by which the former CA vouches for the new one (pki.CA.Bridge) spares restarts
// (docs/decisions.md).
package cluster
