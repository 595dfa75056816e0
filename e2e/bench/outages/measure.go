// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/e2e/kubeadm"
	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/poll"
)

const (
	perSecond    = 4
	checkPause   = 500 * time.Millisecond
	checkTimeout = 3 * time.Second
)

func machines() []lab.Machine {
	return append(lab.Standard(1, 2, 2, 0), lab.Machine{Name: "cp-2", Spare: true})
}

// cost is what one fault has cost one cluster.
type cost struct {
	failed, sent int
	healedAfter  time.Duration // the fault's limit if it has not healed
	healed       bool
}

// row has a cost for each round.
type row struct {
	fault        fault
	muster, peer []cost
}

func install(ctx context.Context, c *labcluster.Cluster) (muster, peer *labcluster.Side, err error) {
	b, err := c.Bundle(ctx, kubernetes.Newest().Version)
	if err != nil {
		return nil, nil, err
	}
	agnhost, err := b.Lookup("agnhost")
	if err != nil {
		return nil, nil, err
	}
	if muster, err = c.InstallMuster(ctx, []string{"cp-1", "w-1", "w-2"}); err != nil {
		return nil, nil, err
	}
	if peer, err = c.InstallKubeadm(ctx, kubeadm.Cluster{Lab: c.Lab, Nodes: []string{"cp-2", "w-3", "w-4"}, Bundle: b}, b); err != nil {
		return nil, nil, err
	}
	for _, s := range []*labcluster.Side{muster, peer} {
		if err := errors.Join(s.Deploy(ctx, agnhost.Ref), s.DeployClient(ctx, agnhost.Ref)); err != nil {
			return nil, nil, err
		}
	}
	return muster, peer, errors.Join(muster.Await(ctx), peer.Await(ctx))
}

// measure gives each fault to both clusters at the same time, so that they have the same load on this computer.
func measure(ctx context.Context, c *labcluster.Cluster, rows []row, rounds int) error {
	muster, peer, err := install(ctx, c)
	if err != nil {
		return err
	}
	for range rounds {
		for i := range rows {
			r := &rows[i]
			var both errgroup.Group
			for s, costs := range map[*labcluster.Side]*[]cost{muster: &r.muster, peer: &r.peer} {
				both.Go(func() error {
					one, err := suffer(ctx, c, s, r.fault)
					*costs = append(*costs, one)
					return err
				})
			}
			if err := both.Wait(); err != nil {
				return fmt.Errorf("%s: %w", r.fault.name, err)
			}
		}
	}
	return nil
}

// suffer measures one fault, and leaves the cluster healthy.
func suffer(ctx context.Context, c *labcluster.Cluster, s *labcluster.Side, f fault) (result cost, err error) {
	loading, stop := context.WithCancel(ctx)
	defer stop()
	requests := make(chan outage.Outage, 1)
	go func() { requests <- s.Load(loading, perSecond) }()
	if err := f.begin(ctx, s); err != nil {
		return result, err
	}
	if f.length > 0 {
		poll.Sleep(ctx, f.length) // undo fails if ctx has ended
		if err := f.undo(ctx, s); err != nil {
			return result, err
		}
	}
	var last error
	result.healedAfter, result.healed = healing(ctx, f, func(ctx context.Context) error {
		err := f.check(ctx, s)
		if err != nil {
			last = err
		}
		return err
	})
	stop()
	o := <-requests
	result.failed, result.sent = len(o.Failed), len(o.Failed)+o.Answered
	c.Logf("%s, %s: %+v; last waited for: %v", f.name, s.Name, result, last)
	if len(o.Failed) > 0 {
		c.Logf("  first failure: %s\n  last failure: %s", o.Failed[0], o.Failed[len(o.Failed)-1])
	}
	if f.length == 0 {
		if err := f.undo(ctx, s); err != nil {
			return result, err
		}
	}
	return result, settle(ctx, s)
}

// healing returns the time from now until the check begins to pass without a break.
func healing(ctx context.Context, f fault, check func(context.Context) error) (after time.Duration, healed bool) {
	begun := time.Now()
	var passing time.Time
	for poll.Sleep(ctx, checkPause) {
		limited, cancel := context.WithTimeout(ctx, checkTimeout)
		err := check(limited)
		cancel()
		switch {
		case err != nil && time.Since(begun) >= f.limit:
			return f.limit, false
		case err != nil:
			passing = time.Time{}
		case passing.IsZero():
			passing = time.Now()
		case time.Since(passing) >= f.calm:
			return passing.Sub(begun), true
		}
	}
	return f.limit, false
}

// settle waits until the cluster is healthy and its requests succeed, so that no failure counts for the next fault.
func settle(ctx context.Context, s *labcluster.Side) error {
	if err := s.Await(ctx); err != nil {
		return err
	}
	return poll.Within(ctx, 5*time.Minute, func(string) {}, func(ctx context.Context) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		if o := s.Load(ctx, perSecond); len(o.Failed) > 0 {
			return s.Name + ": " + o.Failed[0], nil
		}
		return "", nil
	})
}
