// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
	"github.com/muster-project/muster/templates"
)

// Get reads from the API servers.
func (c *Cluster) Get(ctx context.Context) kube.Get {
	return query.FromAny(ctx, c.Inventory, c.Inventory.ControlPlanes(), c.Pool)
}

// ManagesVolumes reports whether the cluster with a survey has the backups and moves of volumes.
func (c *Cluster) ManagesVolumes(s volumes.Survey) bool {
	return units.VolumeController().Wanted(c.Inventory) || len(s.Records) > 0
}

// RunTask has the controller of volumes execute a task, and waits for its end.
func (c *Cluster) RunTask(ctx context.Context, t volumes.Task, report func(progress string)) (volumes.Task, error) {
	input, err := json.Marshal(t)
	if err != nil {
		return t, err
	}
	k, err := c.Kubectl(ctx)
	if err != nil {
		return t, err
	}
	return follow(ctx, k.link, input, report)
}

func follow(ctx context.Context, link *ssh.Conn, task []byte, report func(string)) (t volumes.Task, err error) {
	session, err := link.Start(ctx, remote.Cmd{Argv: []string{templates.BinDir + "/muster-storage", "task"}})
	if err != nil {
		return t, err
	}
	defer session.Close()
	_, _ = session.Write(task) // Wait reports a program that has ended
	for states := json.NewDecoder(session); states.Decode(&t) == nil && !t.Ended(); {
		report(t.Progress)
	}
	switch {
	case t.Stage == volumes.Failed:
		return t, errors.New(t.Problem)
	case t.Stage == volumes.Done:
		return t, nil
	case t.Progress != "":
		return t, fmt.Errorf("%w: the cluster continues the work, as `muster volumes list` shows", cmp.Or(context.Cause(ctx), session.Wait(), io.ErrUnexpectedEOF))
	}
	return t, fmt.Errorf("reach the controller of volumes, which `muster apply` installs: %w", cmp.Or(session.Wait(), io.ErrUnexpectedEOF))
}

// BackUpVolumes creates a backup of each protected volume, and returns their number.
func (c *Cluster) BackUpVolumes(ctx context.Context, report func(progress string)) (int, error) {
	s, err := volumes.ReadSurvey(c.Get(ctx))
	if !c.ManagesVolumes(s) { // nor does a backup of the cluster need an API server
		return 0, nil
	}
	protected := slices.DeleteFunc(s.Volumes, func(v volumes.Volume) bool { return !v.Protected() || v.Released() })
	if err == nil && len(protected) > 0 {
		_, err = c.RunTask(ctx, volumes.Task{Kind: volumes.BackUp}, report)
	}
	if err != nil {
		return 0, fmt.Errorf("back up the volumes: %w", err)
	}
	return len(protected), nil
}
