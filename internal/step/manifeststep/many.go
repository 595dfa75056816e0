// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"cmp"
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
)

// parallel is how many objects are sent to the API server at a time.
const parallel = 16

// each calls do for some objects side by side, until one call fails.
func each(ctx context.Context, objects []Manifest, do func(ctx context.Context, index int, m Manifest) error) error {
	calls, running := errgroup.WithContext(ctx)
	calls.SetLimit(parallel)
	for i, m := range objects {
		if running.Err() == nil {
			calls.Go(func() error { return do(running, i, m) })
		}
	}
	return cmp.Or(calls.Wait(), context.Cause(ctx))
}

func (m Manifest) fullKind() string { return m.APIVersion + " " + m.Kind }

func oneOfEachKind(objects []Manifest) (first []Manifest) {
	seen := map[string]bool{}
	for _, m := range objects {
		if !seen[m.fullKind()] {
			first, seen[m.fullKind()] = append(first, m), true
		}
	}
	return first
}

// withDiscovery returns a host that asks for the resources of each version of an API group only once.
func withDiscovery(h *host.Host) *host.Host {
	return h.WithAPI(&discovery{API: h.API, answers: map[string]func() (resourceList, error){}})
}

type discovery struct {
	kube.API
	mu      sync.Mutex
	answers map[string]func() (resourceList, error) // by path
}

// served returns the resources at the path of an API group's version. An unknown one has none.
func served(ctx context.Context, h *host.Host, as kube.Credentials, path string) (resourceList, error) {
	ask := func() (list resourceList, err error) {
		if err := step.GetObject(ctx, h, as, path, &list); err != nil && !kube.IsNotFound(err) {
			return list, err
		}
		return list, nil
	}
	d, remembers := h.API.(*discovery)
	if !remembers {
		return ask()
	}
	d.mu.Lock()
	if d.answers[path] == nil {
		d.answers[path] = sync.OnceValues(ask)
	}
	answer := d.answers[path]
	d.mu.Unlock()
	return answer()
}
