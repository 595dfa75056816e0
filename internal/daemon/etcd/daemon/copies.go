// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/target"
)

// copier is the type of copyTo.
type copier func(context.Context, backup.Config, backup.Writer, backup.Target) (unreadable []string, err error)

// copyToAll copies to all targets at the same time, so that none waits for another one. It writes
// the result of the run before, and after each target: a run that is killed leaves no earlier
// success behind.
func copyToAll(ctx context.Context, conf backup.Config, run *backup.Run, do copier) error {
	for _, t := range conf.Copies {
		run.Copies = append(run.Copies, backup.Copied{Target: t.Name, Problem: backup.NotFinished, Begun: time.Now().UTC().Truncate(time.Second)})
	}
	written := writeResult(conf, run)
	if len(conf.Copies) == 0 {
		return written
	}
	writer, unknown := conf.Writer()
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	results := make(chan copyResult, len(conf.Copies))
	for i, t := range conf.Copies {
		go func() {
			r := copyResult{err: unknown}
			if unknown == nil {
				r = await(ctx, t, func() ([]string, error) { return do(ctx, conf, writer, t) })
			}
			r.target = i
			results <- r
		}()
	}
	errs := make([]error, len(conf.Copies))
	for range conf.Copies {
		r := <-results
		copied := backup.Copied{Target: conf.Copies[r.target].Name, Unreadable: r.unreadable}
		if r.err != nil {
			copied.Problem = r.err.Error()
		}
		run.Copies[r.target], errs[r.target] = copied, r.err
		written = writeResult(conf, run)
	}
	return errors.Join(append(errs, written)...)
}

// copyResult is what a copier has returned.
type copyResult struct {
	target     int // its index
	unreadable []string
	err        error
}

// await returns the result of a copy, or an error once the context ends. System calls on a hard NFS
// mount wait for its server without limit (nfs(5)), and end only with the process.
func await(ctx context.Context, t backup.Target, do func() ([]string, error)) copyResult {
	done := make(chan copyResult, 1)
	go func() {
		unreadable, err := do()
		done <- copyResult{unreadable: unreadable, err: err}
	}()
	select {
	case r := <-done:
		return r
	case <-ctx.Done():
		return copyResult{err: fmt.Errorf("target %s: %s: %w: check that its server answers", t.Name, backup.NotFinished, ctx.Err())}
	}
}

// copyTo copies the backups of this host to a target; see backup.Writer.Sync.
func copyTo(ctx context.Context, conf backup.Config, w backup.Writer, t backup.Target) (unreadable []string, err error) {
	if err := target.OtherDisk(conf.Directory, t); err != nil {
		return nil, err
	}
	err = target.Use(ctx, t, func(s backup.Store) (err error) {
		unreadable, err = w.Sync(ctx, backup.Directory(conf.Directory), s, t.Keep)
		return err
	})
	return unreadable, err
}
