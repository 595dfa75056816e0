// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
)

const (
	// kubeletTimeout is how long an API server may take for a kubelet's answer. Behind a firewall that drops
	// packets there is none.
	kubeletTimeout = 15 * time.Second
	kubeletsAtOnce = 100 // requests, of all API servers together
)

// runningKubelets returns the ready nodes whose hosts answer and run all their units. A node stays ready for
// some time after its host has stopped.
func (l *look) runningKubelets() []string {
	var nodes []string
	for _, h := range l.status.Hosts {
		if h.Asked && h.Node != "-" && len(h.Units) == 0 && l.nodes[h.Name].Ready() {
			nodes = append(nodes, h.Name)
		}
	}
	return nodes
}

// unreachedKubelets has each API server connect to the kubelet of each node, as for `kubectl logs`, and
// returns the failures by node. A node is ready without that: it only needs the other direction.
func (l *look) unreachedKubelets(ctx context.Context, nodes []string) map[string][]string {
	agents, ok := l.hosts.(query.Getter)
	if !ok {
		return nil
	}
	var mu sync.Mutex
	failures := map[string][]string{}
	var requests errgroup.Group
	requests.SetLimit(kubeletsAtOnce)
	begun := time.Now()
	for _, node := range nodes {
		if time.Since(begun) > query.PodTimeout { // hundreds have timed out, and are reported
			break
		}
		for server := range l.servers {
			requests.Go(func() error {
				if err := l.reachKubelet(ctx, agents, server, node); err != nil {
					mu.Lock()
					defer mu.Unlock()
					failures[node] = append(failures[node], fmt.Sprintf("from %s: %v", server, err))
				}
				return nil
			})
		}
	}
	_ = requests.Wait() // none returns an error
	return failures
}

// reachKubelet returns nil also if the control plane cannot be asked, which other findings report.
func (l *look) reachKubelet(ctx context.Context, agents query.Getter, server, node string) error {
	ctx, cancel := context.WithTimeout(ctx, kubeletTimeout)
	defer cancel()
	_, err := agents.Get(ctx, server, l.cluster.AsAdmin(), kube.Nodes+"/"+node+"/proxy/healthz/ping")
	switch {
	case errtree.Has[*protocol.RemoteError](err):
		return err
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("no answer within %s", kubeletTimeout)
	}
	return nil
}

// explainKubelets adds the failures of unreachedKubelets to their hosts.
func (l *look) explainKubelets(failures map[string][]string) {
	for name, lines := range failures {
		l.host(name).found(diagnose.KubeletUnreached(slices.Sorted(slices.Values(lines))))
	}
}
