// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
)

// Lease is that of the controller, in kube-system.
const Lease = "muster-volumes"

const (
	// absence is how long a wait goes on while no controller renews its Lease.
	absence = 2 * time.Minute
	// patience is how many attempts of a task may fail during a wait.
	patience = 10
)

// Run submits a task and waits for it.
func (s Store) Run(ctx context.Context, t Task, report func(progress string)) (Task, error) {
	t, err := s.Submit(ctx, t)
	if err != nil {
		return t, fmt.Errorf("submit the %s of volumes: %w", t.Kind, err)
	}
	return s.Wait(ctx, t, report)
}

// Wait returns a task when it has ended, and deletes it. It calls report at least twice a minute. A task goes on if the wait is given up.
func (s Store) Wait(ctx context.Context, t Task, report func(progress string)) (Task, error) {
	var reported, renewal string
	failures, nextReport, renewedAt := t.Failures, time.Now().Add(time.Second), time.Now()
	err := poll.Until(ctx, func(ctx context.Context) (bool, error) {
		now, err := s.Task(ctx, t.Name)
		if err != nil {
			return true, err
		}
		if t = now; t.Ended() {
			return true, nil
		}
		if t.Failures >= failures+patience {
			return true, fmt.Errorf("%s; the %s is tried again until it succeeds, as `muster volumes list` shows", t.Progress, t.Kind)
		}
		if t.Progress == reported && time.Now().Before(nextReport) {
			return false, nil
		}
		report(cmp.Or(t.Progress, "waiting for the controller of volumes"))
		reported, nextReport = t.Progress, time.Now().Add(30*time.Second)
		lease, _ := kube.Read[kube.Lease](s.Get(ctx), kube.Object(kube.Leases, kube.System, Lease)) // there may be none
		if lease.Spec.RenewTime != renewal {
			renewal, renewedAt = lease.Spec.RenewTime, time.Now()
		} else if time.Since(renewedAt) > absence {
			return true, s.giveUp(ctx, t)
		}
		return false, nil
	})
	switch {
	case err != nil && ctx.Err() != nil:
		return t, fmt.Errorf("%w: the %s of volumes continues in the cluster", context.Cause(ctx), t.Kind)
	case err != nil:
		return t, err
	case t.Stage == Failed:
		err = errors.New(t.Problem)
	}
	return t, errors.Join(err, s.DeleteTask(ctx, t.Name))
}

// giveUp withdraws a task that has not begun, so that it does not stop pods at some later time.
func (s Store) giveUp(ctx context.Context, t Task) error {
	err := errors.New("no control plane runs the controller of volumes: run `muster apply`, or read `journalctl -u muster-volume-controller`")
	if t.Progress == "" && !t.Lost {
		return errors.Join(err, s.DeleteTask(ctx, t.Name))
	}
	return err
}

// MoveOf returns the task that moves the volumes of some pods.
func MoveOf(group []Volume, timeout time.Duration) Task {
	t := Task{Kind: Move, Timeout: timeout}
	for _, v := range group {
		t.Items = append(t.Items, Item{Object: v.Object})
	}
	return t
}

// RestoreOf returns the task that restores lost volumes of some pods from their newest backups.
func RestoreOf(group []Volume) Task {
	t := Task{Kind: Restore, Lost: true}
	for _, v := range group {
		t.Items = append(t.Items, Item{Object: v.Object, From: Origin{v.Claim(), v.Name()}})
	}
	return t
}
