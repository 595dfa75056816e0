// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
)

// runAll runs the specs that have no result yet. What the budget does not
// suffice for is left.
func (w *work) runAll(ctx context.Context, o options, specs []spec, r *results) (err error) {
	end := time.Now().Add(o.budget)
	open := slices.DeleteFunc(slices.Clone(specs), func(s spec) bool {
		known, ok := r.of(s.name)
		return leftOut(s) != "" || !o.focus.MatchString(s.name) || ok && (!o.again || known.State == passed || known.State == retried)
	})
	total := len(open)
	if total == 0 {
		w.say("every chosen spec has a result (-again and -fresh run them again)")
		return nil
	}
	c, err := w.open(ctx, o)
	if err != nil {
		return err
	}
	if !o.keep {
		defer func() { err = errors.Join(err, c.close(ctx)) }()
	}
	stopMirror, err := w.startMirror(ctx, c)
	if err != nil {
		return err
	}
	defer stopMirror()
	ctx, stop := w.startBalancer(ctx, c)
	defer func() { err = errors.Join(err, stop()) }()
	w.say("running %d specs", total)
	session := &session{work: w, cluster: c, results: r, limit: o.limit, end: end, total: total}
	if err := sideBySide(ctx, batches(open, o.batch), o.atOnce, session.batch); err != nil {
		return err
	}
	if left := int64(total) - session.done.Load(); left > 0 {
		w.say("%d specs have no result: the -budget is used up; run this again, it goes on there", left)
	}
	return nil
}

// startBalancer starts the lab's load balancer. When that or a machine ends before stop is
// called, so does the context: specs would fail for no fault of the cluster.
func (w *work) startBalancer(ctx context.Context, c *cluster) (_ context.Context, stop func() error) {
	balancing, cancelBalancer := context.WithCancel(ctx)
	running, cancel := context.WithCancelCause(ctx)
	b := newBalancer(w.say, c.lab.Namespace(), workers(), w.kubectl(), "--kubeconfig="+c.kubeconfig)
	ended := make(chan error, 1)
	go func() {
		both, ctx := errgroup.WithContext(balancing)
		both.Go(func() error { return b.run(ctx) })
		both.Go(func() error { return c.watch(ctx) })
		err := both.Wait()
		cancel(err)
		ended <- err
	}()
	return running, func() error {
		cancelBalancer()
		return <-ended
	}
}

// session runs specs against one cluster.
type session struct {
	*work
	*cluster
	results *results
	limit   time.Duration
	end     time.Time
	total   int
	done    atomic.Int64
}

// sideBySide starts batches in their order: atOnce ordinary ones at a time, or a
// serial one alone. Those that wait count for a small part of an ordinary one.
func sideBySide(ctx context.Context, all [][]spec, atOnce int, run func(context.Context, []spec) error) error {
	const share = 16
	whole := int64(atOnce) * share
	weights := map[pace]int64{waiting: 1, ordinary: share, serial: whole}
	room := semaphore.NewWeighted(whole)
	group, running := errgroup.WithContext(ctx)
	for _, batch := range all {
		weight := weights[batch[0].pace()]
		if room.Acquire(running, weight) != nil {
			break
		}
		group.Go(func() error {
			defer room.Release(weight)
			return run(running, batch)
		})
	}
	return cmp.Or(group.Wait(), context.Cause(ctx))
}

// batch runs specs and keeps their results. A spec that the end of the budget
// cut has none.
func (s *session) batch(ctx context.Context, specs []spec) error {
	limit := min(s.limit*time.Duration(len(specs)), time.Until(s.end))
	if limit <= 0 {
		return nil
	}
	found, err := s.try(ctx, specs, limit)
	if err != nil {
		return fmt.Errorf("run %q and those with it: %w", specs[0].name, err)
	}
	for _, r := range found {
		r.Ended = time.Now()
		if r.Ended.After(s.end) && strings.HasPrefix(r.Reason, overLimit) {
			continue
		}
		if err := s.results.add(r); err != nil {
			return err
		}
		text := string(r.State)
		if r.Reason != "" {
			text += " (" + r.Reason + ")"
		}
		s.say("%d/%d %s: %s, %.0fs", s.done.Add(1), s.total, r.Spec, text, r.Seconds)
	}
	return nil
}

// afterLimit is what a process that is over its limit has for cleaning up.
const afterLimit = 2 * time.Minute

// try runs one process, inside of the lab's network.
func (s *session) try(ctx context.Context, batch []spec, limit time.Duration) ([]result, error) {
	dir, err := os.MkdirTemp(s.dir, "specs-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	log, err := os.Create(filepath.Join(s.resultsDir(), logName(batch[0].name)))
	if err != nil {
		return nil, err
	}
	defer log.Close() //nolint:errcheck // only people read it
	report := filepath.Join(dir, "report.json")
	limited, cancel := context.WithTimeout(ctx, limit+afterLimit)
	defer cancel()
	cmd := exec.CommandContext(limited, "ip", "netns", "exec", s.lab.Namespace(), s.suite.program(),
		"--provider=local", "--kubeconfig="+s.kubeconfig, "--host="+apiServer, "--kubectl-path="+s.kubectl(),
		"--e2e-output-dir="+dir, "--disable-log-dump", "--max-nodes-to-gather-from=0",
		"--ginkgo.no-color", "--ginkgo.v", "--ginkgo.timeout="+limit.String(),
		"--ginkgo.focus="+focus(batch), "--ginkgo.json-report="+report)
	key := filepath.Join(filepath.Dir(s.lab.Inventory()), "id_ed25519")
	cmd.Env = append(os.Environ(), "KUBE_SSH_USER=root", "KUBE_SSH_KEY_PATH="+key)
	cmd.Stdout, cmd.Stderr = log, log
	// An interrupted test cleans up and still writes its report.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGINT) }
	cmd.WaitDelay = time.Minute
	runErr := cmd.Run()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	raw, err := os.ReadFile(report)
	if errors.Is(err, fs.ErrNotExist) && runErr != nil {
		return failAll(batch, "its process left no report: "+runErr.Error()), nil
	}
	if err != nil {
		return nil, err
	}
	return outcomes(raw, batch)
}

// logName is the name of the file that keeps what a process said, by its first
// spec.
func logName(spec string) string {
	sum := sha256.Sum256([]byte(spec))
	return fmt.Sprintf("%x.log", sum[:6])
}
