// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
)

// outcome is how a test has ended. The zero value is that of a test that has not.
type outcome string

const (
	passed  outcome = "passed"
	flaky   outcome = "passed when run again"
	failed  outcome = "failed"
	skipped outcome = "skipped" // which fails the run: it has shown nothing
)

type result struct {
	outcome     outcome
	minutes     int // of the last attempt
	commit, key string
}

// verifier runs tests. It keeps their results in a file, and their logs in a directory.
type verifier struct {
	commit, dir, file string
	resume            bool
	cores             int
	all               []test                 // the rows of the file
	relist            func() ([]test, error) // returns them with their present keys
	run               func(ctx context.Context, t test, dir string, log io.Writer) error
	out               io.Writer

	mu      sync.Mutex // for results and the file
	results map[string]result
}

// pending returns the tests to run, in their order: those that need several cores, those that sleep, and then the
// others, the longest first.
func (v *verifier) pending(tests []test) []test {
	tests = slices.DeleteFunc(slices.Clone(tests), func(t test) bool {
		r := v.results[t.name]
		return v.resume && r.key == t.key && (r.outcome == passed || r.outcome == flaky)
	})
	slices.SortStableFunc(tests, func(a, b test) int {
		return cmp.Or(max(b.cores, 1)-max(a.cores, 1), a.cores-b.cores, v.results[b.name].minutes-v.results[a.name].minutes)
	})
	return tests
}

func (v *verifier) printPending(tests []test) error {
	if err := v.load(); err != nil {
		return err
	}
	for _, t := range v.pending(tests) {
		fmt.Fprintln(v.out, t.name)
	}
	return nil
}

// verify returns an error unless all tests have passed.
func (v *verifier) verify(ctx context.Context, tests []test) error {
	if err := errors.Join(v.load(), os.MkdirAll(v.dir, 0o755)); err != nil {
		return err
	}
	pending := v.pending(tests)
	fmt.Fprintf(v.out, "%d of %d tests have to run; the logs are in %s\n", len(pending), len(tests), v.dir)
	if err := errors.Join(v.runAll(ctx, pending), v.save()); err != nil {
		return err
	}
	summary, ok := summarize(tests, v.results)
	fmt.Fprint(v.out, summary)
	if !ok {
		return fmt.Errorf("not all tests have passed: their logs and the hosts' journals are in %s", v.dir)
	}
	return nil
}

// runAll starts each test when its cores are free. One that sleeps waits for a core, and does not keep it.
func (v *verifier) runAll(ctx context.Context, tests []test) error {
	cores := max(v.cores, 1)
	free := semaphore.NewWeighted(int64(cores))
	running, ctx := errgroup.WithContext(ctx)
	for _, t := range tests {
		held := int64(min(t.cores, cores))
		if err := free.Acquire(ctx, max(held, 1)); err != nil {
			return cmp.Or(running.Wait(), err)
		}
		if held == 0 {
			free.Release(1)
		}
		running.Go(func() error {
			defer free.Release(held)
			r, err := v.twice(ctx, t)
			if err != nil {
				return err
			}
			return v.record(t, r)
		})
	}
	return running.Wait()
}

func (v *verifier) record(t test, r result) error {
	// Tests build from the work tree, so an edit during the run leaves it unknown what they ran on.
	if now, err := v.relist(); err != nil || !slices.ContainsFunc(now, t.same) {
		r.commit, r.key = strings.TrimSuffix(r.commit, "+")+"+", ""
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.results[t.name] = r
	fmt.Fprintf(v.out, "%s: %s, %d min\n", t.name, r.outcome, r.minutes)
	return v.save()
}

func (v *verifier) twice(ctx context.Context, t test) (result, error) {
	fmt.Fprintf(v.out, "%s: started\n", t.name)
	r, err := v.attempt(ctx, t, 1)
	if err != nil || r.outcome != failed {
		return r, err
	}
	if r, err = v.attempt(ctx, t, 2); r.outcome == passed {
		r.outcome = flaky
	}
	return r, err
}

// attempt runs a test once, and prints its log if it fails. The error is not the test's.
func (v *verifier) attempt(ctx context.Context, t test, number int) (result, error) {
	dir, err := filepath.Abs(filepath.Join(v.dir, fmt.Sprintf("%s.%s.%d", t.name, t.key, number)))
	if err != nil {
		return result{}, err
	}
	log, err := os.Create(dir + ".log")
	if err != nil {
		return result{}, err
	}
	start := time.Now()
	failure := v.run(ctx, t, dir, log)
	r := result{passed, int(math.Ceil(time.Since(start).Minutes())), v.commit, t.key}
	text, err := os.ReadFile(log.Name())
	if err = errors.Join(err, log.Close()); err != nil {
		return result{}, err
	}
	switch {
	case ctx.Err() != nil:
		return result{}, fmt.Errorf("interrupted in %s, whose machines still run: `make verify` continues with it, `muster lab down --all` removes them", t.name)
	case failure != nil:
		r.outcome = failed
		fmt.Fprintf(v.out, "%s", text)
	case !strings.Contains(string(text), "--- PASS: "+t.name+" "):
		r.outcome = skipped
	}
	return r, nil
}

// summarize counts the results, and names the tests that have not passed at once.
func summarize(tests []test, results map[string]result) (text string, ok bool) {
	names := map[outcome][]string{}
	for _, t := range tests {
		o := results[t.name].outcome
		names[o] = append(names[o], t.name)
	}
	good := len(names[passed]) + len(names[flaky])
	text = fmt.Sprintf("%d passed, %d failed\n", good, len(tests)-good)
	for _, o := range []outcome{skipped, failed, flaky} {
		if len(names[o]) > 0 {
			text += fmt.Sprintf("%s: %s\n", o, strings.Join(names[o], ", "))
		}
	}
	return text, good == len(tests)
}
