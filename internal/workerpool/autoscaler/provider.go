// SPDX-License-Identifier: Apache-2.0

package autoscaler

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/muster-project/muster/internal/workerpool"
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

var methods = map[string]func(Provider, context.Context, message) (message, error){
	"Refresh":                     Provider.refresh,
	"Cleanup":                     Provider.nothing,
	"GPULabel":                    Provider.nothing,
	"GetAvailableGPUTypes":        Provider.nothing,
	"NodeGroups":                  Provider.groups,
	"NodeGroupForNode":            Provider.groupForNode,
	"NodeGroupTargetSize":         Provider.targetSize,
	"NodeGroupIncreaseSize":       Provider.increase,
	"NodeGroupDecreaseTargetSize": Provider.decrease,
	"NodeGroupDeleteNodes":        Provider.deleteNodes,
	"NodeGroupNodes":              Provider.instances,
	"NodeGroupTemplateNodeInfo":   Provider.template,
}

func (Provider) nothing(context.Context, message) (message, error) { return nil, nil }

// refresh fails while the pools are paused. The client then skips its loop, and so drains no node.
func (p Provider) refresh(ctx context.Context, _ message) (message, error) {
	records, err := p.Store.Read(ctx)
	if err == nil && records.Paused != "" {
		err = status.Errorf(codes.FailedPrecondition, "%v: %s", store.ErrPaused, records.Paused)
	}
	return nil, err
}

func group(p inventory.Pool) message {
	return message{}.withText(1, p.Name).withNumber(2, p.Min).withNumber(3, p.Max).withText(4, "muster pool "+p.Name)
}

func (p Provider) groups(ctx context.Context, _ message) (answer message, err error) {
	records, err := p.Store.Read(ctx)
	for _, pool := range p.Inventory.Pools {
		if !records.Pools[pool.Name].External {
			answer = answer.with(1, group(pool))
		}
	}
	return answer, err
}

// find returns the index of the member that an ExternalGrpcNode stands for, or -1. A kubelet chooses its providerID, but not its
// name. For an instance without a Node, the client sends its ID as the name.
func (p Provider) find(r workerpool.Record, node message) int {
	name := node.text(2)
	return slices.IndexFunc(r.Members, func(m workerpool.Member) bool {
		return name == m.Name || name == m.ProviderID(p.Inventory.Cluster) || name == workerpool.Member{Name: m.Name}.ProviderID(p.Inventory.Cluster)
	})
}

func (p Provider) groupForNode(_ context.Context, request message) (message, error) {
	records := p.Recent()
	if records == nil {
		return nil, status.Error(codes.Unavailable, "the records of the pools have not been read yet")
	}
	for _, pool := range p.Inventory.Pools {
		if r := records.Pools[pool.Name]; !r.External && p.find(r, message(request.text(1))) >= 0 {
			return message{}.with(1, group(pool)), nil
		}
	}
	return nil, nil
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
			return status.Errorf(codes.OutOfRange, "pool %s can have %d to %d members, not %d", name, pool.Min, pool.Max, r.Size)
		}
		return nil
	})
	return err
}

func (p Provider) targetSize(ctx context.Context, request message) (message, error) {
	pool, r, err := p.read(ctx, request.text(1))
	return message{}.withNumber(1, r.Target(pool)), err
}

func (p Provider) increase(ctx context.Context, request message) (message, error) {
	return nil, p.update(ctx, request.text(2), func(r *workerpool.Record) error {
		if request.number(1) <= 0 {
			return status.Error(codes.InvalidArgument, "the increase has to be positive")
		}
		r.Size += request.number(1)
		return nil
	})
}

// decrease cancels members that have never served. It dismisses them in the same write, before one can become ready.
func (p Provider) decrease(ctx context.Context, request message) (message, error) {
	return nil, p.update(ctx, request.text(2), func(r *workerpool.Record) error {
		r.Size += request.number(1)
		if request.number(1) >= 0 || r.Size < len(r.In(workerpool.Ready)) {
			return status.Error(codes.InvalidArgument, "the decrease has to be negative, and must not remove a ready member")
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
func (p Provider) deleteNodes(ctx context.Context, request message) (message, error) {
	var named []string
	for _, node := range request.messages(1) {
		named = append(named, node.text(2))
	}
	volumes, err := p.Store.LocalVolumes(ctx, named, named)
	if err != nil {
		return nil, err
	}
	return nil, p.update(ctx, request.text(2), func(r *workerpool.Record) error {
		for _, node := range request.messages(1) {
			i := p.find(*r, node)
			switch {
			case i < 0:
				return status.Errorf(codes.NotFound, "%q is not a member of pool %s", node.text(2), request.text(2))
			case volumes[r.Members[i].Name] != "":
				return status.Errorf(codes.FailedPrecondition, "%s has the local volume %s", r.Members[i].Name, volumes[r.Members[i].Name])
			case r.Members[i].Wanted():
				r.Members[i].Dismiss(time.Now())
				r.Size--
			}
		}
		return nil
	})
}

// Values of InstanceStatus.InstanceState, and of the autoscaler's InstanceErrorClass.
const (
	instanceRunning  = 1
	instanceCreating = 2
	instanceDeleting = 3
	otherErrorClass  = 99
)

func (p Provider) instances(ctx context.Context, request message) (answer message, err error) {
	_, r, err := p.read(ctx, request.text(1))
	for _, m := range r.Members {
		state := message{}.withNumber(1, instanceCreating)
		switch {
		case m.Revoked:
			continue
		case !m.Wanted():
			state = message{}.withNumber(1, instanceDeleting)
		case m.Serves():
			state = message{}.withNumber(1, instanceRunning)
		case m.Problem != "" && (m.Phase == workerpool.Creating || time.Since(m.Since) > workerpool.BootTime): // the client deletes the instance, and tries another pool
			state = state.with(2, message{}.withText(1, strings.ToUpper(string(m.Phase))+"_FAILED").withText(2, m.Problem).withNumber(3, otherErrorClass))
		}
		answer = answer.with(1, message{}.withText(1, m.ProviderID(p.Inventory.Cluster)).with(2, state))
	}
	return answer, err
}
