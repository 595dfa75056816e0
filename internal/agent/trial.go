// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/templates"
)

// trialPath has the protocol.Trial of a change that is not confirmed. It outlasts a reboot.
const trialPath = "/var/lib/muster/trial.json"

// undoHolder is the operator in the lock of WatchTrial.
const undoHolder = "the automatic undo"

func (a *Agent) handleTrial(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	switch {
	case r.Op == protocol.OpDecide:
		t, err := a.decide(ctx)
		return answer(w, t, err)
	case r.Op == protocol.OpTrial:
		return answer(w, protocol.Ack{}, a.setTrial(ctx, r.Trial))
	case r.Trial == nil:
		return errors.New("the request names no run")
	}
	u, err := a.undoTrial(ctx, *r.Trial)
	return answer(w, u, err)
}

// setTrial stores a trial, or deletes it for nil. A pending one gets WatchTrial as a unit, which does not end with
// the session or with sshd.
func (a *Agent) setTrial(ctx context.Context, t *protocol.Trial) error {
	if t == nil {
		return os.RemoveAll(a.Host.Path(trialPath))
	}
	watched := a.trialPending(t.Run.ID)
	if err := a.writeTrial(*t); err != nil || watched || t.State != protocol.TrialPending {
		return err
	}
	_, err := a.Host.Exec.Run(ctx, nil, "systemd-run", "--quiet", "--collect", "--no-block", "--unit=muster-trial-"+strings.ToLower(rand.Text()[:8]),
		"--description=Undo a change of muster unless it is confirmed", templates.BinDir+"/muster-node", "trial", t.Run.ID)
	return err
}

func (a *Agent) writeTrial(t protocol.Trial) error {
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return a.Host.WriteFile(trialPath, 0o600, "", bytes.NewReader(text))
}

// trial returns the change that is not confirmed, or the zero value.
func (a *Agent) trial() protocol.Trial {
	var t protocol.Trial
	text, err := os.ReadFile(a.Host.Path(trialPath))
	if err != nil || json.Unmarshal(text, &t) != nil { // a damaged file names no run that could be undone
		return protocol.Trial{}
	}
	return t
}

func (a *Agent) trialPending(run string) bool {
	t := a.trial()
	return t.State == protocol.TrialPending && t.Run.ID == run
}

// beforeTrial returns the probes from before a change of the host's services that can be undone, or nil without one.
func (a *Agent) beforeTrial() diagnose.Probes {
	if t := a.trial(); t.State == protocol.TrialPending && !t.OnlyObjects {
		return t.Before
	}
	return nil
}

// undoTrial is takeBack, and stores its outcome in the host's trial. After an interruption that stays as it is.
func (a *Agent) undoTrial(ctx context.Context, t protocol.Trial) (step.Undoable, error) {
	u, err := a.takeBack(ctx, t)
	stored := a.trial()
	if ctx.Err() != nil || stored.State == "" {
		return u, cmp.Or(err, context.Cause(ctx))
	}
	stored.State = protocol.TrialKept
	if err == nil && len(u.Targets) > 0 {
		stored.State = protocol.TrialUndone
	}
	return u, errors.Join(err, a.writeTrial(stored))
}

// decide undoes the change of an interrupted run as WatchTrial would, if this session did not hold the lock.
func (a *Agent) decide(ctx context.Context) (protocol.Trial, error) {
	t := a.trial()
	if t.State != protocol.TrialPending {
		return t, nil
	}
	_, err := a.undoTrial(ctx, t)
	return a.trial(), err
}

// WatchTrial returns when the change of a run is confirmed, and undoes it as soon as no operator holds the host's lock.
// It returns a sentence about the outcome.
func (a *Agent) WatchTrial(ctx context.Context, run string) (string, error) {
	for poll.Sleep(ctx, time.Second) {
		outcome := "the operator has decided"
		if !a.trialPending(run) {
			return outcome, nil
		}
		err := a.withLock(func() error {
			if !a.trialPending(run) { // the operator has confirmed it and left
				return nil
			}
			if err := a.Journal.reload(); err != nil {
				return err
			}
			u, err := a.undoTrial(ctx, a.trial())
			outcome = fmt.Sprintf("run %s was not confirmed: restored %s", run, prose.Plural(len(u.Targets), "change"))
			return err
		})
		if !errtree.Has[*HeldError](err) {
			return outcome, err
		}
	}
	return "", context.Cause(ctx)
}

// withLock calls do unless a session has the host's lock. Sessions that begin meanwhile wait for it.
func (a *Agent) withLock(do func() error) error {
	lock, err := acquire(a.Host.Path(lockPath), undoHolder, a.Host.Now())
	if err != nil {
		return err
	}
	return errors.Join(do(), lock.Release())
}
