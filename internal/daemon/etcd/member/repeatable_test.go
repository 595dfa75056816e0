// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// recorder keeps the transaction that a client sends.
type recorder struct {
	pb.KVClient
	sent *pb.TxnRequest
}

func (r *recorder) Txn(_ context.Context, req *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	r.sent = req
	return &pb.TxnResponse{}, nil
}

func TestWhichWritesAreRepeated(t *testing.T) {
	revision, put, get := clientv3.ModRevision("a"), clientv3.OpPut("a", "1"), clientv3.OpGet("a")
	same := clientv3.Compare(revision, "=", 7)
	for name, test := range map[string]struct {
		condition   clientv3.Cmp
		then, other []clientv3.Op
		want        bool
	}{
		"put, as API servers do":        {same, []clientv3.Op{put}, []clientv3.Op{get}, true},
		"delete, as API servers do":     {same, []clientv3.Op{clientv3.OpDelete("a")}, []clientv3.Op{get}, true},
		"condition on another key":      {clientv3.Compare(clientv3.ModRevision("b"), "=", 7), []clientv3.Op{put}, nil, false},
		"condition that stays true":     {clientv3.Compare(revision, ">", 7), []clientv3.Op{put}, nil, false},
		"one of two has no condition":   {same, []clientv3.Op{put, clientv3.OpPut("b", "1")}, nil, false},
		"delete of a range":             {same, []clientv3.Op{clientv3.OpDelete("a", clientv3.WithPrefix())}, nil, false},
		"put if the condition is false": {same, []clientv3.Op{put}, []clientv3.Op{put}, false},
		"reads alone":                   {same, []clientv3.Op{get}, nil, false},
	} {
		var r recorder
		if _, err := clientv3.NewKVFromKVClient(&r, nil).Txn(t.Context()).If(test.condition).Then(test.then...).Else(test.other...).Commit(); err != nil {
			t.Fatal(err)
		}
		if got := repeatable(r.sent); got != test.want {
			t.Errorf("%s: repeatable is %t", name, got)
		}
	}
	if repeatable(&pb.PutRequest{Key: []byte("a")}) || !repeatable(&pb.LeaseGrantRequest{TTL: 60}) {
		t.Error("want leases repeated, and a put without a transaction not")
	}
}
