// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/internal/volumes/mirror"
)

// nodes finds the services of the nodes.
type nodes struct {
	store    volumes.Store
	identity protocol.Identity
	port     uint16
	since    time.Time
	// withoutKubelets is set once an operator has stopped them for a switchover.
	withoutKubelets atomic.Bool
}

// peer is the service of a node.
type peer struct {
	protocol.Client
	ControlPlane bool
}

var errNoNode = errors.New("it is not a node of the cluster")

// silence is how old the Lease of a node may be. A kubelet renews it every 10 seconds.
const silence = time.Minute

// find returns a node that is up.
func (n *nodes) find(ctx context.Context, name string) (p peer, err error) {
	type node struct {
		Metadata kube.Meta
		Status   struct {
			Addresses []struct{ Type, Address string }
		}
	}
	object, err := kube.Read[node](n.store.Get(ctx), kube.Object(kube.Nodes, "", name))
	if kube.IsNotFound(err) {
		return p, fmt.Errorf("%s: %w", name, errNoNode)
	} else if err != nil {
		return p, err
	}
	if err := n.awaitKubelet(ctx, name); err != nil {
		return p, err
	}
	_, p.ControlPlane = object.Metadata.Labels["node-role.kubernetes.io/control-plane"]
	for _, a := range object.Status.Addresses {
		if address, err := netip.ParseAddr(a.Address); err == nil && a.Type == "InternalIP" {
			p.Client = protocol.NewClient(n.identity, name, netip.AddrPortFrom(address, n.port))
			return p, nil
		}
	}
	return p, fmt.Errorf("node %s has no address", name)
}

// awaitKubelet waits until a node's kubelet has reported to this API since this term began. A cluster that
// was restored for a drill has the nodes and the keys of the one that serves, and must not reach them.
func (n *nodes) awaitKubelet(ctx context.Context, name string) error {
	return poll.Until(ctx, func(ctx context.Context) (bool, error) {
		if n.withoutKubelets.Load() {
			return true, nil
		}
		lease, err := kube.Read[kube.Lease](n.store.Get(ctx), kube.Object(kube.Leases, kube.NodeLeaseNamespace, name))
		renewed, _ := time.Parse(time.RFC3339, lease.Spec.RenewTime) // a new node has none
		if err != nil && !kube.IsNotFound(err) {
			return false, err
		} else if time.Since(renewed) > silence {
			return false, fmt.Errorf("node %s is down", name)
		}
		return renewed.After(n.since), nil
	})
}

// answerTime is how long a node may take for a question.
const answerTime = 90 * time.Second

// askAll returns the answers of the nodes that give one.
func askAll[T any](ctx context.Context, n *nodes, ask func(context.Context, peer) (T, error)) (map[string]T, error) {
	leases, err := kube.List[kube.Lease](n.store.Get(ctx), kube.In(kube.Leases, kube.NodeLeaseNamespace))
	answers := map[string]T{}
	var mu sync.Mutex
	var asking errgroup.Group
	asking.SetLimit(32)
	for _, lease := range leases {
		asking.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, answerTime)
			defer cancel()
			p, err := n.find(ctx, lease.Metadata.Name)
			if err != nil {
				return nil
			}
			if answer, err := ask(ctx, p); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[p.Node] = answer
			}
			return nil
		})
	}
	return answers, errors.Join(err, asking.Wait(), ctx.Err())
}

// described is a node with its description.
type described struct {
	peer
	Has protocol.Node
}

func describe(ctx context.Context, p peer) (described, error) {
	has, err := protocol.Describe.Call(ctx, p.Client, protocol.None{})
	return described{p, has}, err
}

// withRestic returns a node, and sends it restic unless it has this version.
func (l *leader) withRestic(ctx context.Context, name string) (peer, error) {
	p, err := l.nodes.find(ctx, name)
	if err != nil {
		return p, err
	}
	d, err := describe(ctx, p)
	if err != nil {
		return p, err
	}
	program, err := os.ReadFile(filepath.Join(l.Programs, filepath.Base(d.Has.Arch), "restic"))
	if err != nil {
		return p, fmt.Errorf("restic for %s is not on %s: %w: run `muster apply`", name, l.Backups.Host, err)
	}
	if d.Has.Restic != mirror.Sum(program) {
		_, err = p.Do(ctx, http.MethodPut, protocol.ResticPath, "", bytes.NewReader(program))
	}
	return p, err
}

// grant returns a token of a node, and the function that ends it.
func grant(ctx context.Context, on peer, a protocol.Access) (protocol.Remote, func(), error) {
	token, err := protocol.Grant.Call(ctx, on.Client, a)
	return protocol.Remote{Node: on.Node, Address: on.Address, Token: token}, func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		_, _ = protocol.Revoke.Call(ctx, on.Client, token) // the next grant ends it, too
	}, err
}
