// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/volumestep"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/inventory"
	backupphase "github.com/muster-project/muster/phases/backup"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// volumeFill is how a restore fills the volumes of new machines.
type volumeFill struct {
	nodes []string // whose machines are new
	saved []backups.SavedVolume
	// noSource is set if no place can have backups of volumes.
	noSource bool
}

func (c *Cluster) planFill(s State, dir string) (f volumeFill, err error) {
	for _, h := range c.Inventory.Hosts {
		if facts, asked := s.Facts[h.Name]; asked && h.IsNode() && !slices.Contains(facts.Installed, templates.KubeletService) {
			f.nodes = append(f.nodes, h.Name)
		}
	}
	if dir != "" {
		f.saved, err = backups.SavedVolumes(dir)
	}
	f.noSource = len(f.nodes) == len(c.phases(s).Nodes()) && len(f.saved) == 0 && len(c.Inventory.Backup.Copies) == 0
	return f, err
}

// tasks follow those of a restore. They hold the volumes before any kubelet of the new machines runs.
func (f volumeFill) tasks(c *Cluster, r Result) []plan.Task {
	if len(f.nodes) == 0 {
		return nil
	}
	server, _, _ := Restore{}.Hosts(c, r.Before) // the plan has it
	held := volumestep.Held{As: c.phases(r.Before).AsAdmin(), Nodes: f.nodes, Return: true}
	if f.noSource {
		held.Except = []string{kube.System + "/" + catalogue.Registry}
	}
	after := []plan.ID{id(server, "control-plane", "")}
	tasks := []plan.Task{{Host: server.Name, Phase: "restore", Part: "volumes", Steps: step.List{held}, Needs: after}}
	if len(f.saved) > 0 {
		for _, name := range f.nodes {
			tasks = append(tasks, plan.Task{Host: name, Phase: "restore", Part: "volume-backups", Steps: step.List{backupphase.VolumeBackupDir()}, Needs: after})
		}
	}
	return tasks
}

// describe returns lines for the question, or "".
func (f volumeFill) describe(inv inventory.Inventory) string {
	if len(f.nodes) == 0 || len(f.saved) == 0 && !units.Volumes().Wanted(inv) {
		return ""
	} else if f.noSource {
		return "\nThe local volumes are not restored: the inventory has no backup.copies, and the directory `volumes` is not beside the file. " +
			"Their pods do not start, except those of add-ons, which get empty volumes."
	}
	text := fmt.Sprintf("\nThe local volumes of %s are restored from their newest backups: those on other nodes, in backup.copies, or beside the file.", prose.ShortList(f.nodes))
	return text + listAges(" Beside the file are:", f.saved)
}

// listAges returns a heading with the ages of some volumes' backups, or "".
func listAges(heading string, all []backups.SavedVolume) string {
	var lines []string
	for _, v := range all {
		if line := v.DescribeAge(time.Now()); line != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		return ""
	}
	const most = 30
	return heading + "\n  - " + strings.Join(prose.FirstLines(lines, most), "\n  - ")
}

// upload sends the saved repositories that the restored cluster knows and lacks. Those of an earlier cluster may be in the same directory.
func (f volumeFill) upload(ctx context.Context, c *Cluster, s State) error {
	if len(f.saved) == 0 {
		return nil
	}
	survey, err := volumes.ReadSurvey(c.backups().Get(ctx))
	nodes := s.remaining(inventory.Names(c.phases(s).Nodes()))
	for _, r := range survey.Records {
		if v, has := backups.Choose(f.saved, r); has && err == nil {
			err = c.backups().Upload(ctx, v, nodes, c.note)
		}
	}
	if err != nil {
		return fmt.Errorf("upload the backups of volumes: %w; run the same command again", err)
	}
	return nil
}

// holdMissing holds the volumes whose directories are missing on machines that are not new, as after a restore that had no backups of them.
func (f volumeFill) holdMissing(ctx context.Context, c *Cluster, s State) error {
	survey, err := volumes.ReadSurvey(c.backups().Get(ctx))
	held := volumestep.Held{As: c.phases(s).AsAdmin(), Volumes: map[string]time.Time{}, Return: true}
	for _, v := range survey.Volumes {
		_, backedUp := v.Record.Newest(volumes.Choice{})
		_, saved := backups.Choose(f.saved, v.Record)
		if _, asked := s.Facts[v.Node()]; !backedUp && !saved || !asked || !v.Protected() || v.Released() || slices.Contains(f.nodes, v.Node()) {
			continue
		}
		// A host that does not answer may have the volume.
		if out, _ := c.Pool.Run(ctx, v.Node(), "sh", "-c", `test -e "$0" || echo missing`, v.Spec.Local.Path); len(out) > 0 {
			held.Nodes, held.Volumes[v.Name()] = union(held.Nodes, []string{v.Node()}), time.Time{}
		}
	}
	if err != nil || len(held.Nodes) == 0 {
		return err
	}
	server, _, _ := Restore{}.Hosts(c, s) // the plan had it
	_, err = c.execute(ctx, Result{Before: s, Plan: plan.Plan{Tasks: []plan.Task{{Host: server.Name, Phase: "restore", Part: "volumes", Steps: step.List{held}}}}})
	return err
}

// await waits until the held volumes are restored, and says from when their data is.
func (f volumeFill) await(ctx context.Context, c *Cluster) error {
	s, err := volumes.ReadSurvey(c.backups().Get(ctx))
	for _, t := range s.Tasks {
		if !t.Lost {
			continue
		}
		if f.noSource {
			c.warn(fmt.Sprintf("the data of %s is lost: restore again with the directory `volumes` beside the file, or delete a claim to get an empty volume", prose.ShortList(t.Claims())))
		} else if done, failed := c.backups().RunTask(ctx, t, c.note); failed != nil {
			err = errors.Join(err, fmt.Errorf("the cluster is restored, but not the volume %s: %w", prose.ShortList(t.Claims()), failed))
		} else {
			c.emit(EventAchieved, describeTask(done))
		}
	}
	return err
}
