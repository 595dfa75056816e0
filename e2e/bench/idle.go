// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/poll"
)

const (
	idlePods = 30
	// A cluster is left alone for idleAfter, and then measured for idleFor.
	idleAfter = 15 * time.Second
	idleFor   = 30 * time.Second
)

// usage is what a machine takes at rest.
type usage struct {
	megabytes float64 // proportional set size of all processes
	percent   float64 // of a core
}

// atRest has the usage by machine.
type atRest struct{ empty, withPods map[string]usage }

// idle measures a cluster without pods of users, and with idlePods of an image on the worker.
func (b *bench) idle(ctx context.Context, l *lab.Lab, artifact string, kubectl func(args string) error) (r atRest, err error) {
	image, err := b.bundle.Lookup(artifact)
	if err != nil {
		return r, err
	}
	if r.empty, err = b.rest(ctx, l); err != nil {
		return r, err
	}
	for _, args := range []string{fmt.Sprintf("create deployment idle --image=%s --replicas=%d", image.Ref, idlePods), "rollout status deployment idle --timeout=10m"} {
		if err := kubectl(args); err != nil {
			return r, err
		}
	}
	r.withPods, err = b.rest(ctx, l)
	return r, err
}

func (b *bench) rest(ctx context.Context, l *lab.Lab) (map[string]usage, error) {
	poll.Sleep(ctx, idleAfter)
	var ofWorker cost
	ofControlPlane, err := b.timed(ctx, l, controlPlane, "idle control plane", func(ctx context.Context) (err error) {
		ofWorker, err = b.timed(ctx, l, worker, "idle worker", func(ctx context.Context) error {
			poll.Sleep(ctx, idleFor)
			return ctx.Err()
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	all := map[string]usage{}
	for machine, c := range map[string]cost{controlPlane: ofControlPlane, worker: ofWorker} {
		u := usage{percent: 100 * c.cpu.Seconds() / c.wall.Seconds()}
		out, err := l.Run(ctx, machine, `grep -hs ^Pss: /proc/[0-9]*/smaps_rollup | awk '{kib += $2} END {print kib * 1024 / 1e6}'`)
		if err == nil {
			_, err = fmt.Sscan(out, &u.megabytes)
		}
		if err != nil {
			return nil, fmt.Errorf("read the memory of %s: %w", machine, err)
		}
		all[machine] = u
	}
	return all, nil
}
