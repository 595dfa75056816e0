// SPDX-License-Identifier: Apache-2.0

package autoscaler

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/autoscaler/externalgrpc"
	"github.com/muster-project/muster/internal/workerpool/store"
	"github.com/muster-project/muster/inventory"
)

// Provider has a node group for each pool whose size muster controls.
type Provider struct {
	Inventory inventory.Inventory
	Store     store.Store
	// Recent returns records that are at most a few seconds old, or nil. It spares a request for each node in each of the client's loops.
	Recent func() *workerpool.Records
}

// methods are the calls of the service. Prices, and options for each pool, are optional.
var methods = []grpc.MethodDesc{
	method("Refresh", Provider.refresh),
	method("Cleanup", Provider.nothing),
	method("GPULabel", Provider.nothing),
	method("GetAvailableGPUTypes", Provider.nothing),
	method("NodeGroups", Provider.groups),
	method("NodeGroupForNode", Provider.groupForNode),
	method("NodeGroupTargetSize", Provider.targetSize),
	method("NodeGroupIncreaseSize", Provider.increase),
	method("NodeGroupDecreaseTargetSize", Provider.decrease),
	method("NodeGroupDeleteNodes", Provider.deleteNodes),
	method("NodeGroupNodes", Provider.instances),
	method("NodeGroupTemplateNodeInfo", Provider.template),
}

type empty = emptypb.Empty

func (Provider) nothing(context.Context, *empty) (*empty, error) { return &empty{}, nil }

// refresh fails while the pools are paused. The client then skips its loop, and so drains no node.
func (p Provider) refresh(ctx context.Context, _ *empty) (*empty, error) {
	records, err := p.Store.Read(ctx)
	if err == nil && records.Paused != "" {
		err = status.Errorf(codes.FailedPrecondition, "%v: %s", store.ErrPaused, records.Paused)
	}
	return &empty{}, err
}

func group(p inventory.Pool) *externalgrpc.Group {
	return &externalgrpc.Group{Id: p.Name, MinSize: int32(p.Min), MaxSize: int32(p.Max), Debug: "muster pool " + p.Name}
}

func (p Provider) groups(ctx context.Context, _ *empty) (*externalgrpc.Groups, error) {
	answer := &externalgrpc.Groups{}
	records, err := p.Store.Read(ctx)
	for _, pool := range p.Inventory.Pools {
		if !records.Pools[pool.Name].External {
			answer.Groups = append(answer.Groups, group(pool))
		}
	}
	return answer, err
}

// find returns the index of the member with a node's name, or -1. A kubelet chooses its providerID, but not its
// name. For an instance without a Node, the client sends its ID as the name.
func (p Provider) find(r workerpool.Record, name string) int {
	return slices.IndexFunc(r.Members, func(m workerpool.Member) bool {
		return name == m.Name || name == m.ProviderID(p.Inventory.Cluster) || name == workerpool.Member{Name: m.Name}.ProviderID(p.Inventory.Cluster)
	})
}

func (p Provider) groupForNode(_ context.Context, request *externalgrpc.NodesRequest) (*externalgrpc.Groups, error) {
	records := p.Recent()
	if records == nil {
		return nil, status.Error(codes.Unavailable, "the records of the pools have not been read yet")
	}
	for _, pool := range p.Inventory.Pools {
		r := records.Pools[pool.Name]
		if !r.External && len(request.Nodes) > 0 && p.find(r, request.Nodes[0].Name) >= 0 {
			return &externalgrpc.Groups{Groups: []*externalgrpc.Group{group(pool)}}, nil
		}
	}
	return &externalgrpc.Groups{}, nil
}

func (p Provider) pool(name string) (inventory.Pool, error) {
	pool, ok := p.Inventory.Pool(name)
	if !ok {
		return pool, status.Errorf(codes.NotFound, "there is no pool %q", name)
	}
	return pool, nil
}

func (p Provider) read(ctx context.Context, name string) (inventory.Pool, workerpool.Record, error) {
	pool, err := p.pool(name)
	if err != nil {
		return pool, workerpool.Record{}, err
	}
	records, err := p.Store.Read(ctx)
	return pool, records.Pools[name], err
}

// update changes a record, unless that leaves its size outside of the pool's limits.
func (p Provider) update(ctx context.Context, name string, change func(*workerpool.Record) error) error {
	pool, err := p.pool(name)
	if err != nil {
		return err
	}
	_, err = p.Store.Update(ctx, name, func(r *workerpool.Record) error {
		r.Size = r.Target(pool)
		if err := change(r); err != nil {
			return err
		}
		if r.Size != r.Target(pool) {
			return status.Errorf(codes.OutOfRange, "pool %s can have %d to %d nodes, not %d", name, pool.Min, pool.Max, r.Size)
		}
		return nil
	})
	return err
}

func (p Provider) targetSize(ctx context.Context, request *externalgrpc.GroupRequest) (*externalgrpc.TargetSize, error) {
	pool, r, err := p.read(ctx, request.Id)
	return &externalgrpc.TargetSize{Size: int32(r.Target(pool))}, err
}

func (p Provider) increase(ctx context.Context, request *externalgrpc.ResizeRequest) (*empty, error) {
	return &empty{}, p.update(ctx, request.Id, func(r *workerpool.Record) error {
		if request.Delta <= 0 {
			return status.Error(codes.InvalidArgument, "the increase has to be positive")
		}
		r.Size += int(request.Delta)
		return nil
	})
}

// decrease cancels members that have never served. It dismisses them in the same write, before one can become ready.
func (p Provider) decrease(ctx context.Context, request *externalgrpc.ResizeRequest) (*empty, error) {
	return &empty{}, p.update(ctx, request.Id, func(r *workerpool.Record) error {
		r.Size += int(request.Delta)
		if request.Delta >= 0 || r.Size < len(r.In(workerpool.Ready)) {
			return status.Error(codes.InvalidArgument, "the decrease has to be negative, and must not remove a ready node")
		}
		surplus := len(r.Where(workerpool.Member.Wanted)) - r.Size
		for i, m := range slices.Backward(r.Members) {
			if surplus > 0 && m.Wanted() && !m.Serves() {
				r.Members[i].Dismiss(time.Now())
				surplus--
			}
		}
		return nil
	})
}

// deleteNodes lowers the size once for each member, however often it is named.
func (p Provider) deleteNodes(ctx context.Context, request *externalgrpc.NodesRequest) (*empty, error) {
	var named []string
	for _, node := range request.Nodes {
		named = append(named, node.Name)
	}
	volumes, err := p.Store.LocalVolumes(ctx, named, named)
	if err != nil {
		return nil, err
	}
	return &empty{}, p.update(ctx, request.Id, func(r *workerpool.Record) error {
		for _, node := range request.Nodes {
			i := p.find(*r, node.Name)
			switch {
			case i < 0:
				return status.Errorf(codes.NotFound, "%q is not a node of pool %s", node.Name, request.Id)
			case volumes[r.Members[i].Name].Name != "":
				return status.Errorf(codes.FailedPrecondition, "%s has the local volume %s", r.Members[i].Name, volumes[r.Members[i].Name].Name)
			case r.Members[i].Wanted():
				r.Members[i].Dismiss(time.Now())
				r.Size--
			}
		}
		return nil
	})
}

// otherErrorClass is a value of the autoscaler's InstanceErrorClass.
const otherErrorClass = 99

func (p Provider) instances(ctx context.Context, request *externalgrpc.GroupRequest) (*externalgrpc.Instances, error) {
	answer := &externalgrpc.Instances{}
	_, r, err := p.read(ctx, request.Id)
	for _, m := range r.Members {
		s := &externalgrpc.Instance_Status{State: externalgrpc.Instance_CREATING}
		switch {
		case m.Revoked:
			continue
		case !m.Wanted():
			s.State = externalgrpc.Instance_DELETING
		case m.Serves():
			s.State = externalgrpc.Instance_RUNNING
		case m.Problem != "" && (m.Phase == workerpool.Creating || time.Since(m.Since) > workerpool.BootTime): // the client deletes the instance, and tries another pool
			s.Error = &externalgrpc.Instance_Error{Code: strings.ToUpper(string(m.Phase)) + "_FAILED", Message: m.Problem, Class: otherErrorClass}
		}
		answer.Instances = append(answer.Instances, &externalgrpc.Instance{Id: m.ProviderID(p.Inventory.Cluster), Status: s})
	}
	return answer, err
}
