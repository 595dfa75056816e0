// SPDX-License-Identifier: Apache-2.0

package health

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/inventory"
)

// Volume is one that has a claim.
type Volume struct {
	Claim string `json:"claim"` // namespace/name
	Name  string `json:"name"`  // of the PersistentVolume
	Node  string `json:"node,omitempty"`
	// Unprotected is why no backups are created of it. OptedOut is set if that is intended.
	Unprotected string    `json:"unprotected,omitempty"`
	OptedOut    bool      `json:"optedOut,omitempty"`
	Backup      time.Time `json:"backup,omitzero"`  // the newest good one
	Keeper      string    `json:"keeper,omitempty"` // the node with its backups
	Problems    []string  `json:"problems,omitempty"`
}

// DescribeVolume returns the state of a volume in a cluster, which may lack the services for its backups.
func DescribeVolume(v volumes.Volume, every time.Duration, hasServices bool) Volume {
	b, _ := v.Record.Newest(volumes.Choice{})
	d := Volume{Claim: v.Claim(), Name: v.Name(), Node: v.Node(), Unprotected: v.Foreign, OptedOut: v.OptedOut, Backup: b.Time, Keeper: v.Record.Keeper}
	const grace = time.Hour
	switch {
	case v.OptedOut:
		d.Unprotected = "it needs no backups"
	case v.Foreign != "":
	case !hasServices && v.Record.Schema == "":
		d.Unprotected = "`muster apply` begins its backups"
	default:
		d.Problems = v.Problems()
		if age := time.Since(cmp.Or(b.Time, v.Metadata.CreationTimestamp)); !v.Released() && len(d.Problems) == 0 && age > 2*v.Interval(every)+grace {
			d.Problems = []string{"it has no backup from the last " + prose.Ago(age)}
		}
	}
	return d
}

// addVolumes reports the problems of backups on a control plane, as the host of a volume may be down or gone.
func (l *look) addVolumes(ctx context.Context, hasServices bool) {
	l.read(ctx, func(get kube.Get) {
		s, _ := volumes.ReadSurvey(get) // the probes report an API server that fails
		l.addDeletedVolumes(s.Volumes)
		found := func(code fault.Code, text string) {
			l.host(l.answering(inventory.ControlPlane)[0]).found(diagnose.About("", code, text))
		}
		var problems []string
		for _, v := range s.Volumes {
			if v.Released() {
				continue
			}
			d := DescribeVolume(v, l.cluster.Inventory.Backup.Every, hasServices)
			l.status.Volumes = append(l.status.Volumes, d)
			if t, _ := s.TaskOf(v.Name()); t.Lost && t.Failures > 0 {
				found(fault.VolumeLost, fmt.Sprintf("the volume %s is lost, and not restored yet: %s", d.Claim, t.Progress))
			} else if len(d.Problems) > 0 {
				problems = append(problems, fmt.Sprintf("backups of the volume %s: %s", d.Claim, d.Problems[0]))
			}
		}
		if len(problems) > 0 {
			found(fault.VolumeBackup, strings.Join(prose.FirstLines(problems, 3), "; "))
		}
	})
}

// SummarizeVolumes returns sentences on the age of the backups and on what has none, or "".
func SummarizeVolumes(all []Volume, now time.Time) string {
	var oldest time.Time
	var backedUp int
	var unprotected, local []string
	for _, v := range all {
		switch {
		case v.OptedOut:
		case v.Unprotected != "" || v.Backup.IsZero():
			unprotected = append(unprotected, fmt.Sprintf("%s (%s)", v.Claim, cmp.Or(v.Unprotected, "no backup yet")))
		default:
			if backedUp++; oldest.IsZero() || v.Backup.Before(oldest) {
				oldest = v.Backup
			}
			if v.Keeper == v.Node {
				local = append(local, v.Claim)
			}
		}
	}
	var sentences []string
	if backedUp > 0 {
		sentences = append(sentences, fmt.Sprintf("Backups of %s are at most %s old.", prose.Plural(backedUp, "volume"), prose.Ago(now.Sub(oldest))))
	}
	if len(local) > 0 {
		sentences = append(sentences, "No other node has the backups of "+prose.ShortList(local)+".")
	}
	if len(unprotected) > 0 {
		sentences = append(sentences, "Not protected: "+prose.ShortList(unprotected)+".")
	}
	return strings.Join(sentences, " ")
}
