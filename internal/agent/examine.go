// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/cri"
	"github.com/muster-project/muster/internal/health/probes"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

func (a *Agent) examine(ctx context.Context, r protocol.Request) diagnose.Examination {
	probing, cancel := limited(ctx, r)
	defer cancel()
	edited := make(chan bool, 1)
	go func() { edited <- a.filesEdited() || !probes.StartAtBoot(ctx, a.Host) || a.lacksImage(ctx, r.Image) }()
	return diagnose.Examination{Probes: probes.Run(probing, a.Host), Edited: <-edited}
}

// filesEdited reports whether a file differs from what a step has written last.
func (a *Agent) filesEdited() bool {
	a.Journal.mu.Lock()
	touched := slices.Collect(maps.Keys(a.Journal.known))
	a.Journal.mu.Unlock()
	return slices.ContainsFunc(touched, func(t touchKey) bool { return t.kind == step.TouchPath && step.Edited(a.Host, t.name) })
}

// lacksImage reports whether containerd answers that it lacks an image. Its probe reports one that does not answer.
func (a *Agent) lacksImage(ctx context.Context, ref string) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	has, err := cri.New(a.Host.Path(templates.ContainerdSocket)).HasImage(ctx, ref)
	return ref != "" && err == nil && !has
}
