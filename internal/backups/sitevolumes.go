// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/internal/volumes/mirror"
	"github.com/muster-project/muster/templates"
)

// StandbyVolume is a repository on a control plane of a second site.
type StandbyVolume struct {
	SavedVolume
	Host string
}

// StandbyVolumes returns the newest repository of each volume that the control planes of a second site have fetched.
// It includes those that Adopt has moved. Copies reports the hosts that do not answer.
func (c *Cluster) StandbyVolumes(ctx context.Context) []StandbyVolume {
	const script = `for f in "$0"/*/catalog.json "$1"/*/catalog.json; do test ! -f "$f" || printf '%s %s\n' "${f%/*}" "$(tr -d '\n' < "$f")"; done`
	var all []StandbyVolume
	for _, host := range c.Inventory.ControlPlanes() {
		out, _ := c.Pool.Run(ctx, host, "sh", "-c", script, path.Join(templates.StandbyDir, mirror.Directory), templates.VolumeBackupDir)
		for line := range strings.Lines(string(out)) {
			dir, file, _ := strings.Cut(line, " ")
			if catalog, err := volumes.ReadCatalog([]byte(file)); err == nil {
				all = append(all, StandbyVolume{SavedVolume{catalog, dir}, host})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b StandbyVolume) int { return a.compare(b.SavedVolume) })
	return slices.CompactFunc(all, func(a, b StandbyVolume) bool { return a.Origin() == b.Origin() })
}

// Adopt makes the host of a fetched repository its keeper.
func (c *Cluster) Adopt(ctx context.Context, v StandbyVolume) error {
	name := volumes.RepositoryOf(v.Claim, v.Volume)
	if v.Dir == path.Join(templates.VolumeBackupDir, name) {
		return nil
	}
	if !mirror.IsRepository(name) { // the catalog is not verified yet
		return fmt.Errorf("%s on %s has an invalid catalog", v.Dir, v.Host)
	}
	// Between file systems, mv is not atomic.
	const script = `rm -rf "$1" "$1.new" && mv "$0" "$1.new" && mv "$1.new" "$1"`
	_, err := c.Pool.Run(ctx, v.Host, "sh", "-c", script, v.Dir, path.Join(templates.VolumeBackupDir, name))
	return err
}

// DescribeAge returns a line with the time of the newest good backup, or "".
func (v SavedVolume) DescribeAge(now time.Time) string {
	b, has := v.Newest(volumes.Choice{})
	if !has {
		return ""
	}
	return fmt.Sprintf("%s as of %s, %s ago", v.Claim, wording.UTCMinute(b.Time), prose.AgoWithMinutes(now.Sub(b.Time)))
}
