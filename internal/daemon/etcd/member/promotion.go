// SPDX-License-Identifier: Apache-2.0

package member

import (
	"encoding/json"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// promotion returns the entry that gives the owner of a log its vote, with the term and
// index of next; none if the owner is no learner.
func promotion(metadata []byte, newest *raftpb.Snapshot, entries []*raftpb.Entry, next *raftpb.Entry) ([]*raftpb.Entry, error) {
	var owner pb.Metadata
	if err := proto.Unmarshal(metadata, &owner); err != nil {
		return nil, fmt.Errorf("whose log it is: %w", err)
	}
	learns := slices.Contains(newest.GetMetadata().GetConfState().GetLearners(), owner.GetNodeID())
	for _, e := range entries {
		var change raftpb.ConfChange
		if e.GetType() != raftpb.EntryConfChange {
			continue
		}
		if err := proto.Unmarshal(e.Data, &change); err != nil {
			return nil, fmt.Errorf("change of members at entry %d: %w", e.GetIndex(), err)
		}
		if change.GetNodeId() == owner.GetNodeID() {
			learns = change.GetType() == raftpb.ConfChangeAddLearnerNode
		}
	}
	if !learns {
		return nil, nil
	}
	// As PromoteMember in etcdserver/server.go proposes it.
	context, err := json.Marshal(membership.ConfigChangeContext{Member: membership.Member{ID: types.ID(owner.GetNodeID())}, IsPromote: true})
	if err != nil {
		return nil, err
	}
	change := &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: owner.NodeID, Context: context}
	next.Type = raftpb.EntryConfChange.Enum()
	next.Data, err = proto.Marshal(change)
	return []*raftpb.Entry{next}, err
}
