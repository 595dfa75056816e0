// SPDX-License-Identifier: Apache-2.0

package contact

import (
	"context"
	"errors"
	"log"
	"net/http"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/templates"
)

// interval is the time between two renewals of the Lease.
const interval = 3 * time.Second

// Keeper renews the Lease.
type Keeper struct {
	API kube.StreamAPI
	As  kube.Credentials
	Log *log.Logger

	mu    sync.Mutex
	state state
}

// Run returns when ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	k.state.workers = map[string]time.Time{}
	var watching sync.WaitGroup
	watching.Go(func() { k.repeat(ctx, "watch the heartbeats of nodes", k.watch) })
	k.repeat(ctx, "confirm the contact with the cluster", k.renew)
	watching.Wait()
}

// repeat calls do at most once in each interval. It logs the first of consecutive errors, and their end.
func (k *Keeper) repeat(ctx context.Context, what string, do func(context.Context) error) {
	failing := false
	for next := time.Now(); poll.Sleep(ctx, time.Until(next)); {
		next = time.Now().Add(interval)
		err := do(ctx)
		switch {
		case err != nil && !failing:
			k.Log.Printf("%s: %v", what, err)
		case err == nil && failing:
			k.Log.Printf("%s: succeeded", what)
		}
		failing = err != nil
	}
}

var errUnsettled = errors.New("waiting for steady heartbeats and answers from the API server")

// renew writes the Lease. After an interruption it only reads it, to find out whether etcd answers.
func (k *Keeper) renew(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, interval) // a request that an election of etcd has lost is no interruption yet
	defer cancel()
	k.mu.Lock()
	at, ok := k.state.confirmed(time.Now())
	k.mu.Unlock()
	call := kube.Call{Method: http.MethodGet, Path: kube.ContactLease}
	if ok {
		call = kube.Call{
			Method: http.MethodPatch, Path: kube.ContactLease + "?fieldManager=muster-contact&force=true", ContentType: "application/apply-patch+yaml",
			Body: kube.Lease{Metadata: kube.Meta{Name: path.Base(kube.ContactLease)}}.Renewed(at),
		}
	}
	if _, err := k.API.Call(ctx, k.As, call); err != nil && !kube.IsNotFound(err) {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.state.served(time.Now())
	if !ok {
		return errUnsettled
	}
	return nil
}

// controlPlanes returns the names of their nodes, and updates the state with them.
func (k *Keeper) controlPlanes(ctx context.Context) (map[string]bool, error) {
	type node struct {
		Metadata kube.Meta
		Spec     struct{ Taints []templates.Taint }
	}
	taint := templates.ControlPlaneTaint() // whose key is also their label
	nodes, err := kube.List[node](kube.Reader(ctx, k.API, k.As), kube.Nodes+"?labelSelector="+taint.Key)
	if err != nil {
		return nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.state.shared = slices.ContainsFunc(nodes, func(n node) bool { return !slices.Contains(n.Spec.Taints, taint) })
	names := map[string]bool{}
	for _, n := range nodes {
		names[n.Metadata.Name] = true
		delete(k.state.workers, n.Metadata.Name) // a new node gets its label after its first heartbeats
	}
	return names, nil
}

// watch records heartbeats for half a minute. The roles of nodes are read again after that.
func (k *Keeper) watch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	servers, err := k.controlPlanes(ctx)
	if err != nil {
		return err
	}
	_, err = kube.Watch(ctx, k.API, k.As, kube.In(kube.Leases, kube.NodeLeaseNamespace), "0", 30*time.Second, func(event string, lease kube.Any) error {
		k.mu.Lock()
		defer k.mu.Unlock()
		switch name := lease.Metadata.Name; {
		case event == "DELETED":
			delete(k.state.workers, name)
		case event == "MODIFIED" && !servers[name]:
			k.state.workers[name] = time.Now()
		}
		return nil
	})
	return err
}
