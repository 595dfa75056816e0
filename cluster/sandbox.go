// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/query"
)

// trySandboxes tests the sandbox of the services on those of the hosts that have answered, and adds the result to their facts.
func trySandboxes(ctx context.Context, r Runner, all map[string]facts.Facts, hosts []string) {
	hosts = slices.DeleteFunc(slices.Clone(hosts), func(name string) bool { return !all[name].Systemd })
	tried := make([]facts.Facts, len(hosts))
	var tests sync.WaitGroup
	for i, name := range hosts {
		tests.Go(func() {
			f := all[name]
			var err error
			if f.SandboxFailure, err = query.TrySandbox(ctx, r, name); err != nil {
				f.Problems = append(slices.Clip(f.Problems), fmt.Sprintf("test the sandbox of the services: %v", err))
			}
			tried[i] = f
		})
	}
	tests.Wait()
	for i, name := range hosts {
		all[name] = tried[i]
	}
}

// withoutCluster returns those of the hosts that have answered and belong to no cluster.
func (s State) withoutCluster(hosts []string) []string {
	return slices.DeleteFunc(slices.Clone(hosts), func(name string) bool { return !s.hasNew([]string{name}) })
}
