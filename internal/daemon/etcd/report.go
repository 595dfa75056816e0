// SPDX-License-Identifier: Apache-2.0

package etcd

// ReportVersion is the schema of the JSON that muster-etcd prints. It changes
// when a field goes or changes its meaning, not when one is added.
const ReportVersion = "muster-etcd/v1"

// ExitRefused is the exit code of muster-etcd for a change that would cost the cluster
// its quorum.
const ExitRefused = 4

// Health is what `muster-etcd health -o json` says of the local member.
type Health struct {
	APIVersion string `json:"apiVersion"`
	Member     string `json:"member"`
	// Healthy: the member has a vote, there is a leader, a linearizable read was
	// answered (so there is a quorum), and no alarm is raised.
	Healthy bool   `json:"healthy"`
	Problem string `json:"problem,omitempty"`
	// MemberID and LeaderID are etcd's, in hexadecimal; LeaderID is "" without
	// a leader.
	MemberID string   `json:"memberID,omitempty"`
	LeaderID string   `json:"leaderID,omitempty"`
	Learner  bool     `json:"learner,omitempty"`
	Members  int      `json:"members"`  // voting and learning; 0 if a learner was asked
	Learners int      `json:"learners"` // of these, without a vote
	Version  string   `json:"version,omitempty"`
	Alarms   []string `json:"alarms,omitempty"`
	// DBSize is the size of the database file in bytes, DBSizeInUse what would
	// be left after defragmentation, and DBQuota where etcd stops writing.
	DBSize      int64 `json:"dbSize"`
	DBSizeInUse int64 `json:"dbSizeInUse"`
	DBQuota     int64 `json:"dbQuota"`
}

// MemberList is what `muster-etcd members -o json` says.
type MemberList struct {
	APIVersion string   `json:"apiVersion"`
	Members    []Member `json:"members"` // sorted by name
	// Tolerates is how many more voting members may be lost now before the
	// cluster stops; -1 if it has no quorum.
	Tolerates int `json:"tolerates"`
}

// Member is one member of the cluster, as the cluster knows it, and how it
// answered.
type Member struct {
	ID         string   `json:"id"`   // hexadecimal
	Name       string   `json:"name"` // "" for one that was added and has not started yet
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"` // none until the member has started
	Learner    bool     `json:"learner"`    // it has no vote
	// Healthy: the member answers and has a leader. Otherwise Problem says why not.
	Healthy bool   `json:"healthy"`
	Problem string `json:"problem,omitempty"`
	Leader  bool   `json:"leader,omitempty"`
	Version string `json:"version,omitempty"`
	// StorageVersion is the format of its data, such as 3.7.0: the minor version that all members
	// have run, or the one before while the cluster is Downgrading.
	StorageVersion string `json:"storageVersion,omitempty"`
	Downgrading    bool   `json:"downgrading,omitempty"`
	// DBSize and DBSizeInUse are as in Health.
	DBSize      int64 `json:"dbSize"`
	DBSizeInUse int64 `json:"dbSizeInUse"`
	DBQuota     int64 `json:"dbQuota,omitempty"`
	// Alarms are those that were raised about this member, NoSpace or CORRUPT. With any, the cluster refuses writes.
	Alarms []string `json:"alarms,omitempty"`
}

// NoSpace is the alarm of a database that has reached its quota.
const NoSpace = "NOSPACE"

// NearlyFull reports whether the database takes more than 90 % of its quota.
func (m Member) NearlyFull() bool { return m.DBQuota > 0 && m.DBSize > m.DBQuota/10*9 }

// Started reports whether the member has ever run: then the cluster knows where
// its clients reach it.
func (m Member) Started() bool { return len(m.ClientURLs) > 0 }

// Label is how people are shown the member: its name, or its address before it
// has one.
func (m Member) Label() string {
	switch {
	case m.Name != "":
		return m.Name
	case len(m.PeerURLs) > 0:
		return m.PeerURLs[0]
	default:
		return m.ID
	}
}

// WhatIf is what `muster-etcd what-if remove NAME -o json` says.
type WhatIf struct {
	APIVersion string `json:"apiVersion"`
	Member     string `json:"member"`
	// Allowed: the cluster keeps its quorum without the member. Otherwise Reason
	// says why not, and what to do first.
	Allowed bool   `json:"allowed"`
	Reason  string `json:"reason,omitempty"`
	// Tolerates is how many more voting members may be lost, now and then; -1
	// stands for no quorum.
	Tolerates      int `json:"tolerates"`
	ToleratesAfter int `json:"toleratesAfter"`
}

// Recovery is what `muster-etcd what-if recover -o json` prints.
type Recovery struct {
	APIVersion string `json:"apiVersion"`
	Member     string `json:"member"`
	// Alone reports whether the member is the only one of its cluster already.
	Alone bool `json:"alone"`
	// Reason is why the member cannot be made a cluster of its own, and what to do
	// instead; "" if it can.
	Reason string `json:"reason,omitempty"`
	// Former is the directory with the data from before the latest recovery; "" if there
	// was none.
	Former string `json:"former,omitempty"`
}

// Change is what the commands that change the cluster say: remove, defrag,
// move-leader, rejoin, recover, complete-upgrade and prepare-downgrade.
type Change struct {
	APIVersion string `json:"apiVersion"`
	// Done are the changes in their order. None: everything was as wanted.
	Done []string `json:"done"`
}
