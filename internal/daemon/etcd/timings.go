// SPDX-License-Identifier: Apache-2.0

package etcd

import "time"

// maxHeartbeat keeps ten heartbeats within MaxElection.
const maxHeartbeat = MaxElection / 10

// Timings returns the heartbeat interval and the election timeout for a cluster whose
// members have the heartbeat current, or 0 before they run, whose slowest pair of
// members has this round trip, or 0 if that is not known, and whose slowest disk takes
// this long for an fsync. All members need the same values.
//
// etcd's documentation wants a heartbeat of 0.5 to 1.5 round trips and an election
// timeout of ten round trips or more
// (https://etcd.io/docs/v3.6/tuning/#time-parameters). The leader syncs its log between
// two heartbeats (etcdserver/raft.go), so that the disk counts, too.
//
// A member elects another leader after one to two election timeouts without a heartbeat
// (resetRandomizedElectionTimeout in raft.go). That is 2 s at most with DefaultElection,
// and no network makes it less: a pause of a busy machine must not look like a failure.
//
// Measurements differ from run to run, and each new value restarts the members. So the
// heartbeat is DefaultHeartbeat or a doubling of it, and changes only if it is less than
// half of what the measurements want, or four times of it.
func Timings(current, rtt, fsync time.Duration) (heartbeat, election time.Duration) {
	need, heartbeat := rtt+rtt/2+fsync, DefaultHeartbeat
	for heartbeat+heartbeat/2 < need && heartbeat < maxHeartbeat {
		heartbeat *= 2
	}
	heartbeat = min(heartbeat, maxHeartbeat)
	if current > 0 && (rtt == 0 || need <= 2*current && heartbeat > current/4) {
		heartbeat = min(current, maxHeartbeat)
	}
	return heartbeat, 10 * heartbeat
}
