// SPDX-License-Identifier: Apache-2.0

// Package cluster installs, changes and inspects a cluster. The commands of muster that change hosts are calls of this package.
//
// Most programs need only these:
//
//   - [Open] and [Cluster.Close]
//   - [Cluster.Check], [Cluster.PreviewApply], [Cluster.Status] and [Cluster.Drift], which change nothing
//   - [Cluster.Init], [Cluster.Apply], [Cluster.Upgrade], [Cluster.Undo] and [Cluster.Reset]
//   - [Cluster.MergeKubeconfig], [Cluster.CreateBackup] and [Cluster.Restore]
//
// A Cluster runs one call at a time. Calls may come in any order: none depends on those before it, and a host
// that has failed in one is tried again in the next.
//
// # Workflows
//
// [Open] reads an inventory file and finds its bundle. A workflow has all checks and guards of its command. It asks
// through [Options.Confirm], reports through [Options.Events], and returns a [Result], also beside an error. After
// a failure or an interruption the same call continues.
//
//   - install and change: [Cluster.PutAside], [Cluster.Init], [Cluster.RunSample], [Cluster.Adopt], [Cluster.Apply], [Cluster.Undo], [Cluster.Reset]
//   - versions: [Cluster.Upgrade], [Cluster.Rollback], [Cluster.RollbackEtcd]
//   - hosts: [Cluster.Join], [Cluster.Remove], [Cluster.Replace], [Cluster.Swap], [Cluster.Maintain], [Cluster.Roll], [Cluster.Scale]
//   - data: [Cluster.MoveVolume], [Cluster.RestoreVolume], [Cluster.RestoreNamespace]
//   - keys: [Cluster.RotateCA], [Cluster.RotateKeys], [Cluster.Revoke]
//   - disasters: [Cluster.Recover], [Cluster.Restore], [Cluster.SetUpStandby], [Cluster.CheckStandby], [Cluster.Failover], [Cluster.Switchover]
//
// Most of them are in the files workflow_*.go. They add the members of worker pools to the inventory, as [Cluster.LoadMembers] does.
//
// # Goals
//
// A workflow reaches one or more goals. [Cluster.Observe] asks the hosts and the API server, [Cluster.Plan] turns that and a [Goal] into
// a plan, and [Cluster.Run] executes it; only Run changes the cluster:
//
//	have, err := c.Observe(ctx)
//	have, err = c.Assess(ctx, have, cluster.Converge{})
//	p, err := c.Plan(have, cluster.Converge{})
//	report, err := c.Run(ctx, p, nil)
//
// [Cluster.Assess] adds to the state what only one goal needs, and [Cluster.TryPorts] which connections between new hosts are blocked.
package cluster
