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
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/muster-project/muster/agent/internal/probes"
	"github.com/muster-project/muster/agent/protocol"
	"github.com/muster-project/muster/diagnose"
	"github.com/muster-project/muster/diagnose/pod"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/plan/step"
	"github.com/muster-project/muster/templates"
)

const (
	// trialDir has a file for the trial that is not confirmed yet. The unit that watches it ends when the file is deleted.
	trialDir = "/run/muster/trial"
	// loginPath exists if the operator has logged in since the trial began.
	loginPath = trialDir + "/login"
	// trialTime is how long a host without an operator may fail its probes before it undoes the change.
	trialTime = 90 * time.Second
)

func (a *Agent) handleTrial(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	var u step.Undoable
	if r.Op == protocol.OpTakeBack && r.Trial != nil {
		var err error
		if u, err = a.takeBack(ctx, *r.Trial); err != nil {
			return err
		}
	}
	err := os.RemoveAll(a.Host.Path(trialDir))
	if r.Op == protocol.OpTakeBack {
		return answer(w, u, err)
	}
	if err == nil && r.Trial != nil {
		err = a.beginTrial(ctx, *r.Trial)
	}
	return answer(w, protocol.Ack{}, err)
}

// beginTrial starts WatchTrial as a unit, which does not end with the session or with sshd.
func (a *Agent) beginTrial(ctx context.Context, t protocol.Trial) error {
	name := "muster-trial-" + strings.ToLower(rand.Text()[:8])
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	if err := a.Host.WriteFile(trialDir+"/"+name, 0o600, "", bytes.NewReader(text)); err != nil {
		return err
	}
	_, err = a.Host.Exec.Run(ctx, nil, "systemd-run", "--quiet", "--collect", "--no-block", "--unit="+name,
		"--description=Undo a change of muster unless it is confirmed", templates.BinDir+"/muster-node", "trial", name)
	return err
}

// beforeTrial returns the probes from before the change that is not confirmed yet, or nil without one.
func (a *Agent) beforeTrial() diagnose.Probes { return a.trial().Before }

// trial returns the change that is not confirmed yet, or the zero value.
func (a *Agent) trial() (t protocol.Trial) {
	files, _ := filepath.Glob(a.Host.Path(trialDir + "/muster-trial-*")) // the pattern is valid
	for _, file := range files {
		text, _ := os.ReadFile(file)
		_ = json.Unmarshal(text, &t) // WatchTrial reports the errors
	}
	return t
}

// decide ends the trial of an interrupted run as WatchTrial would, if this session did not hold the lock.
func (a *Agent) decide(ctx context.Context) (d protocol.Decision, err error) {
	t := a.trial()
	if t.Before == nil {
		return d, nil
	}
	fault, err := a.lastingFault(ctx, t)
	if err == nil && fault != "" {
		var u step.Undoable
		if u, err = a.takeBack(ctx, t); err == nil && len(u.Targets) > 0 {
			d.Fault = fault
			_, err = a.lastingFault(ctx, t) // a node that is still NotReady would get the next change without a gate
		}
	}
	if err != nil {
		return d, err
	}
	return d, os.RemoveAll(a.Host.Path(trialDir))
}

// lastingFault repeats trialFault for as long as a service may need after a restart.
func (a *Agent) lastingFault(ctx context.Context, t protocol.Trial) (fault string, err error) {
	begun := time.Now()
	err = poll.Until(ctx, func(ctx context.Context) (bool, error) {
		fault = a.trialFault(ctx, t)
		return fault == "" || time.Since(begun) >= trialTime/2, context.Cause(ctx)
	})
	return fault, err
}

func (a *Agent) noteLogin() {
	if a.Host != nil {
		_ = os.WriteFile(a.Host.Path(loginPath), nil, 0o600) // fails without a trial
	}
}

// WatchTrial returns when a change is confirmed. While no operator holds the host's lock it probes the host, and
// either finds that it works, or undoes the change. It returns a sentence about the outcome.
func (a *Agent) WatchTrial(ctx context.Context, name string) (string, error) {
	file := a.Host.Path(trialDir + "/" + name)
	attended := time.Now()
	for poll.Sleep(ctx, time.Second) {
		var t protocol.Trial
		text, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			return "the operator has decided", nil
		}
		if err = cmp.Or(err, json.Unmarshal(text, &t)); err != nil {
			return "", fmt.Errorf("read the trial: %w", err)
		}
		if err := a.withLock(func() error { return nil }); err != nil {
			attended = time.Now()
			continue
		}
		fault := a.trialFault(ctx, t)
		if fault == "" {
			return "the change is not confirmed, and stays because the host works", os.Remove(file)
		}
		if time.Since(attended) < trialTime {
			continue
		}
		var u step.Undoable
		err = a.withLock(func() error {
			if err := errors.Join(os.Remove(file), a.Journal.reload()); err != nil {
				return err
			}
			u, err = a.takeBack(ctx, t)
			return err
		})
		if !errtree.Has[*HeldError](err) {
			return fmt.Sprintf("%s: restored %s of run %s", fault, prose.Plural(len(u.Targets), "change"), t.Run.ID), err
		}
	}
	return "", context.Cause(ctx)
}

// withLock calls do unless a session has the host's lock. Sessions that begin meanwhile wait for it.
func (a *Agent) withLock(do func() error) error {
	lock, err := acquire(a.Host.Path(lockPath), "the automatic undo", a.Host.Now())
	if err != nil {
		return err
	}
	return errors.Join(lock.write(lock.text+ending), do(), lock.Release())
}

// trialFault returns why the host cannot see that a change works, or "".
func (a *Agent) trialFault(ctx context.Context, t protocol.Trial) string {
	if t.NeedsLogin && !exists(a.Host.Path(loginPath)) {
		return "the operator has not logged in since the change"
	}
	now := probes.Run(ctx, a.Host)
	if failed := now.Regressions(t.Before); len(failed) > 0 {
		return now[failed[0]].Says
	}
	if t.Aims == nil {
		return ""
	}
	p, report := pod.Start(ctx, a.Host, "")
	if p == nil {
		return report.Finding.Says
	}
	reached := p.Reach(ctx, *t.Aims)
	_ = p.Close(ctx) // the next test removes what is left
	if len(reached.Findings) > 0 {
		return reached.Findings[0].Says
	}
	return ""
}
