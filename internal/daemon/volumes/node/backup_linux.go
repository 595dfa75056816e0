// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/system/storefile"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/internal/volumes/restic"
	"github.com/muster-project/muster/internal/volumes/tree"
)

// part is the backup of one volume.
type part struct {
	protocol.BackupOf
	repository restic.Repository
	source     *tree.Source
	live       restic.Summary // of the directory while it was written
	stage      string
	receiver   *tree.Receiver
	hollow     int
}

// backUp creates backups of one point in time:
//
//  1. restic reads the volumes while their pods run. If nothing was written meanwhile, that is the backup.
//  2. Otherwise a stage gets the files that have changed, and hollow ones for the others. The pods are frozen for its last pass.
//  3. restic reads the stage, and takes the content of the hollow files from its first snapshot.
func (s *Service) backUp(ctx context.Context, request protocol.BackupRequest) ([]protocol.Created, error) {
	var parts []*part
	var begun time.Time
	for _, of := range request.Volumes {
		repository, release := s.open(of.Repository)
		defer release()
		p := &part{BackupOf: of, repository: repository, source: tree.NewSource(of.Directory)}
		parts, begun = append(parts, p), time.Now()
		err := p.source.Scan(ctx)
		if err == nil {
			p.live, err = repository.Backup(ctx, p.Directory, p.Parent)
		}
		if err != nil {
			return nil, err
		}
	}
	var created []protocol.Created
	changed := false
	for _, p := range parts {
		has, err := p.source.Changed(ctx)
		if err != nil {
			return nil, err
		}
		changed = changed || has || p.live.Incomplete != nil
		created = append(created, protocol.Created{Backup: describe(p.live, begun), Parent: p.live.Snapshot})
	}
	if !changed {
		return created, nil
	}
	consistent, err := s.backUpFrozen(ctx, parts, request.Pause)
	if err == nil || ctx.Err() != nil {
		return consistent, err
	}
	for i, p := range parts {
		created[i].Backup.Inconsistent, created[i].Parent = err.Error(), p.Parent
	}
	return created, nil
}

func describe(s restic.Summary, at time.Time) volumes.Backup {
	return volumes.Backup{Snapshot: s.Snapshot, Bytes: s.Bytes, Time: at.UTC().Truncate(time.Second)}
}

func (s *Service) backUpFrozen(ctx context.Context, parts []*part, limit time.Duration) ([]protocol.Created, error) {
	var names []string
	for _, p := range parts {
		remove, err := s.createStage(p)
		if err != nil {
			return nil, fmt.Errorf("create a directory for the files that have changed: %w", err)
		}
		defer remove()
		names = append(names, p.Volume)
	}
	if err := converge(func() error { return stageAll(ctx, parts, false) }); err != nil {
		return nil, err
	}
	var at time.Time
	pause, err := s.Freezer.While(ctx, names, limit, func(ctx context.Context) error {
		at = time.Now()
		return stageAll(ctx, parts, true)
	})
	if err != nil {
		return nil, err
	}
	var created []protocol.Created
	for _, p := range parts {
		summary, err := p.repository.BackupCopy(ctx, p.stage, p.live.Snapshot)
		if err := errors.Join(err, summary.Incomplete, p.source.Touch()); err != nil {
			return nil, err
		}
		if summary.Unmodified != p.hollow {
			return nil, errors.Join(fmt.Errorf("restic has found %d of the %d files that have not changed", summary.Unmodified, p.hollow), p.live.Incomplete)
		}
		b := describe(summary, at)
		b.PauseSeconds = pause.Round(time.Millisecond).Seconds()
		created = append(created, protocol.Created{Backup: b, Parent: p.live.Snapshot})
	}
	return created, nil
}

// converge repeats a pass until that is short, or no longer gets shorter.
func converge(pass func() error) error {
	const short, most = 100 * time.Millisecond, 8
	previous := time.Duration(1<<62 - 1)
	for range most {
		begun := time.Now()
		if err := pass(); err != nil {
			return err
		}
		took := time.Since(begun)
		if took < short || took > previous/4*3 {
			break
		}
		previous = took
	}
	return nil
}

func stageAll(ctx context.Context, parts []*part, last bool) error {
	begun := time.Now()
	for _, p := range parts {
		result, err := p.source.Send(ctx, p.receiver, last)
		if err != nil {
			return err
		}
		if p.hollow = result.Hollow; last && result.Newest.After(begun) && result.Newest.Before(time.Now()) {
			return fmt.Errorf("%s is written by a program that does not use its claim, and was not paused", p.Directory)
		}
	}
	return nil
}

// stages has a link to each stage that exists.
func (s *Service) stages() string { return filepath.Join(s.Work, "stages") }

// createStage prefers the volume's file system, which may have reflinks.
func (s *Service) createStage(p *part) (remove func(), err error) {
	parent := filepath.Dir(p.Directory)
	if !sameDisk(parent, p.Directory) {
		parent = s.Work
	}
	// The stage gets the mode of the volume, so it is within a private directory.
	private := filepath.Join(parent, ".muster-stage-"+p.Repository.Name)
	link := filepath.Join(s.stages(), p.Repository.Name)
	p.stage = filepath.Join(private, "volume")
	err = errors.Join(removeStage(link), os.MkdirAll(s.stages(), 0o700), os.Symlink(private, link))
	if err == nil {
		err = errors.Join(os.Mkdir(private, 0o700), os.Mkdir(p.stage, 0o700))
	}
	if err == nil {
		p.receiver, err = tree.NewReceiver(p.stage, s.reserver(p.stage, 0))
	}
	return func() {
		p.receiver.Close()
		if err := removeStage(link); err != nil {
			s.Log.Printf("delete %s: %v", private, err)
		}
	}, err
}

func removeStage(link string) error {
	private, err := os.Readlink(link)
	if err != nil {
		return storefile.IgnoreMissing(err)
	}
	if err := os.RemoveAll(private); err != nil {
		return err
	}
	return os.Remove(link)
}

func (s *Service) removeStages() (err error) {
	links, _ := filepath.Glob(filepath.Join(s.stages(), "*")) // the pattern is valid
	for _, link := range links {
		err = errors.Join(err, removeStage(link))
	}
	return err
}
