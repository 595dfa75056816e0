// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/templates"
)

// savedVolume is a local volume that outlives its host.
type savedVolume struct {
	claim, node string
	backup      time.Time // from which it is restored; zero if it is moved
}

func withAge(t time.Time) string {
	return fmt.Sprintf("%s (%s ago)", wording.UTCMinute(t), prose.AgoWithMinutes(time.Since(t)))
}

// managesVolumes reports whether the cluster has the controller of volumes.
func (s State) managesVolumes() bool {
	for _, f := range s.Facts {
		if slices.Contains(f.Installed, templates.VolumeControllerService) {
			return true
		}
	}
	return false
}

// assessVolumeBackups gives a cluster without the add-on local-path the services of volumes, as long as it has volumes or their backups.
func (c *Cluster) assessVolumeBackups(ctx context.Context, s State) State {
	if s.Nodes == nil || units.Volumes().Wanted(c.Inventory) {
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	survey, err := volumes.ReadSurvey(c.reader(ctx, s))
	has := len(survey.Records) > 0 || slices.ContainsFunc(survey.Volumes, volumes.Volume.Protected)
	if err == nil && has {
		err = c.hasRestic()
	}
	if err != nil {
		c.warn("the local volumes may have no backups: " + err.Error())
	} else {
		s.backsUpVolumes = &has
	}
	return s
}

func (c *Cluster) hasRestic() error {
	for _, arch := range bundle.Architectures() {
		if _, err := c.Artifacts.Lookup(bundle.NameFor(catalogue.Restic, arch)); err == nil {
			return nil
		}
	}
	return errors.New("the bundle has no restic: run `muster bundle build --only restic`, and this command again")
}

// withSaved adds the volumes that a removal moves or restores, and the nodes that keep backups.
func (c *Cluster) withSaved(ctx context.Context, s State, g Remove) (State, error) {
	if s.Nodes == nil || len(g.fetched) == 0 && (g.formerSite || !s.managesVolumes()) {
		return s, nil
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	survey, err := volumes.ReadSurvey(c.reader(ctx, s))
	if err != nil {
		return s, err
	}
	for _, r := range survey.Records {
		s.keepers = append(s.keepers, r.Keeper)
	}
	own := slices.DeleteFunc(survey.Volumes, func(v volumes.Volume) bool {
		return !slices.Contains(g.Hosts, v.Node()) || v.Foreign != "" || v.Ephemeral || v.Metadata.Deleting() || v.IsOldCopy()
	})
	switch {
	case g.formerSite:
		s.saved = map[string]savedVolume{}
		for _, v := range own {
			if slices.Contains(g.fetched, v.Name()) {
				s.saved[v.Name()] = savedVolume{claim: v.Claim(), node: v.Node()}
			}
		}
	case g.Dead:
		s.saved = restorable(own, g.Hosts)
	case len(own) > 0 && g.Drain.Timeout > 0:
		account, err := workload.Read(c.reader(ctx, s))
		if err != nil {
			return s, err
		}
		s.saved = c.movable(own, account, g.Hosts)
	}
	return s, nil
}

// restorable returns the volumes with a good backup that is not lost with some dead hosts.
func restorable(all []volumes.Volume, dead []string) map[string]savedVolume {
	saved := map[string]savedVolume{}
	for _, v := range all {
		var reachable volumes.Choice
		if slices.Contains(dead, v.Record.Keeper) {
			reachable.At = time.Unix(0, 0)
			for _, copied := range v.Record.Copies {
				if copied.Updated.After(reachable.At) {
					reachable.At = copied.Updated
				}
			}
		}
		if b, has := v.Record.Newest(reachable); has && !v.OptedOut {
			saved[v.Name()] = savedVolume{v.Claim(), v.Node(), b.Time}
		}
	}
	return saved
}

// movable returns the volumes whose pods another node can run, and warns of the others.
func (c *Cluster) movable(all []volumes.Volume, account workload.Account, leaving []string) map[string]savedVolume {
	saved := map[string]savedVolume{}
	placement := account.Placement()
	for _, group := range volumes.Groups(all, account.Pods) {
		var claims []string
		if !group[0].Released() {
			claims = volumes.MoveOf(group, 0).Claims()
		}
		pods, reason := volumes.Users(account.Pods, claims...), "there is no other node"
		for _, n := range account.Nodes {
			if reason != "" && !slices.Contains(leaving, n.Metadata.Name) {
				reason = placement.Refusal(pods, claims, n.Metadata.Name)
			}
		}
		for _, v := range group {
			if reason == "" {
				saved[v.Name()] = savedVolume{claim: v.Claim(), node: v.Node()}
			} else {
				c.warn(fmt.Sprintf("no node can take the volume %s: %s", v.Claim(), reason))
			}
		}
	}
	return saved
}

// savedOn returns those of a node for leave.Host.
func (s State) savedOn(node string) map[string]time.Time {
	own := map[string]time.Time{}
	for name, v := range s.saved {
		if v.node == node {
			own[name] = v.backup
		}
	}
	return own
}

// afterMoves returns the workloads without the ties of the saved volumes.
func (s State) afterMoves() workload.Account {
	a := s.Impact.Workloads
	a.Volumes = slices.DeleteFunc(slices.Clone(a.Volumes), func(v kube.PinnedVolume) bool { return s.saved[v.Name].node != "" })
	return a
}

// describeSaved returns a line for the question of a removal, or "".
func (s State) describeSaved() string {
	var claims []string
	how := "are moved to other nodes"
	for _, v := range s.saved {
		if claims = append(claims, v.claim); !v.backup.IsZero() {
			how = "are restored on other nodes"
		}
	}
	if len(claims) == 0 {
		return ""
	}
	return fmt.Sprintf("\nThese volumes %s: %s.", how, prose.ShortList(union(claims, nil)))
}
