// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/internal/volumes/mirror"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

// keeper is the mirror.Store of a host's repositories.
type keeper struct {
	pool *hostconn.Pool
	host string
}

func (k keeper) Repositories(ctx context.Context) ([]string, error) {
	out, err := k.pool.Run(ctx, k.host, "sh", "-c", `test ! -d "$0" || ls "$0"`, templates.VolumeBackupDir)
	return slices.DeleteFunc(strings.Fields(string(out)), func(name string) bool { return !mirror.IsRepository(name) }), err
}

func (k keeper) List(ctx context.Context, repository string) ([]string, error) {
	out, err := k.pool.Run(ctx, k.host, "sh", "-c", `test ! -d "$0" || find "$0" -type f -printf '%P\n'`, path.Join(templates.VolumeBackupDir, repository))
	return strings.Fields(string(out)), err
}

func (k keeper) Get(ctx context.Context, file string) ([]byte, error) {
	link, err := k.pool.Link(ctx, k.host)
	if err != nil {
		return nil, err
	}
	session, err := link.Start(ctx, remote.Cmd{Argv: []string{"cat", path.Join(templates.VolumeBackupDir, file)}})
	if err != nil {
		return nil, err
	}
	defer session.Close()
	data, err := mirror.ReadFile(session)
	if err != nil {
		return nil, err
	}
	return data, session.Wait()
}

func (k keeper) Put(ctx context.Context, file string, data []byte) error {
	link, err := k.pool.Link(ctx, k.host)
	if err != nil {
		return err
	}
	const script = `umask 077 && mkdir -p "${0%/*}" && cat > "$0.part" && sync "$0.part" && mv "$0.part" "$0"`
	_, err = link.Run(ctx, remote.Cmd{Argv: []string{"sh", "-c", script, path.Join(templates.VolumeBackupDir, file)}, Name: "write " + file, Stdin: data})
	return err
}

func (k keeper) Delete(ctx context.Context, file string) error {
	_, err := k.pool.Run(ctx, k.host, "rm", "-f", path.Join(templates.VolumeBackupDir, file))
	return err
}

// SaveVolumes copies the repositories of the volumes into a directory with backups of the cluster, and returns their number.
// It only adds to an earlier copy.
func (c *Cluster) SaveVolumes(ctx context.Context, dir string, report func(progress string)) (saved int, err error) {
	s, err := volumes.ReadSurvey(c.Get(ctx))
	for _, r := range s.Records {
		if len(r.Backups) == 0 {
			continue
		}
		report(fmt.Sprintf("downloading the backups of %s from %s", r.Claim, r.Keeper))
		from := mirror.Repository{Store: keeper{c.Pool, r.Keeper}, Name: r.Repository()}
		to := mirror.Repository{Store: mirror.Local{Dir: filepath.Join(dir, mirror.Directory)}, Name: r.CopyName()}
		if _, failed := mirror.Copy(ctx, from, to, nil); failed != nil {
			err = errors.Join(err, fmt.Errorf("download the backups of %s from %s: %w", r.Claim, r.Keeper, failed))
		} else {
			saved++
		}
	}
	return saved, err
}

// SavedVolume is a repository on this computer.
type SavedVolume struct {
	volumes.Catalog
	Dir string
}

// SavedVolumes returns the repositories in a directory with backups of the cluster.
func SavedVolumes(dir string) (all []SavedVolume, err error) {
	files, _ := fs.Glob(os.DirFS(dir), mirror.Directory+"/*/"+mirror.Catalog) // the pattern is valid
	for _, file := range files {
		file = filepath.Join(dir, file)
		text, err := os.ReadFile(file)
		c, invalid := volumes.ReadCatalog(text)
		if err = cmp.Or(err, invalid); err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
		all = append(all, SavedVolume{c, filepath.Dir(file)})
	}
	slices.SortFunc(all, SavedVolume.compare)
	return all, nil
}

// Choose returns the one of SavedVolumes that continues a record.
func Choose(all []SavedVolume, r volumes.Record) (SavedVolume, bool) {
	var names []string
	for _, v := range all {
		names = append(names, filepath.Base(v.Dir))
	}
	if candidates := r.Candidates(names); len(candidates) > 0 {
		return all[slices.Index(names, candidates[0])], true
	}
	return SavedVolume{}, false
}

// compare sorts by volume, and then the newest first.
func (v SavedVolume) compare(other SavedVolume) int {
	return cmp.Or(cmp.Compare(v.Claim, other.Claim), cmp.Compare(v.Volume, other.Volume), other.Updated.Compare(v.Updated))
}

// Upload puts a repository on the one of some hosts that has the most room, where the controller of volumes finds it.
// It does nothing if one of them has the repository, which may be newer.
func (c *Cluster) Upload(ctx context.Context, v SavedVolume, hosts []string, report func(progress string)) error {
	var size, most int64
	err := filepath.Walk(v.Dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			size += info.Size()
		}
		return err
	})
	if err != nil {
		return err
	}
	var best string
	name := volumes.RepositoryOf(v.Claim, v.Volume)
	for _, host := range hosts {
		if _, err := (mirror.Repository{Store: keeper{c.Pool, host}, Name: name}).Get(ctx, mirror.Catalog); err == nil {
			return nil
		}
		var free, total, block int64
		out, _ := c.Pool.Run(ctx, host, "stat", "--file-system", "--format", "%a %b %S", templates.VolumeBackupDir) // a host that fails has no room
		_, _ = fmt.Sscan(string(out), &free, &total, &block)
		if room := (backup.Space{Free: free * block, Total: total * block}).Spare(); room > max(most, size) {
			best, most = host, room
		}
	}
	if best == "" {
		return fmt.Errorf("no node has room for the backups of %s (%s) in %s", v.Claim, atomicfile.Size(size), templates.VolumeBackupDir)
	}
	report(fmt.Sprintf("uploading the backups of %s (%s) to %s", v.Claim, atomicfile.Size(size), best))
	from := mirror.Repository{Store: mirror.Local{Dir: filepath.Dir(v.Dir)}, Name: filepath.Base(v.Dir)}
	_, err = mirror.Copy(ctx, from, mirror.Repository{Store: keeper{c.Pool, best}, Name: name}, nil)
	return err
}
