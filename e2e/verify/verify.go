// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/atomicfile"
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
	Outcome outcome
	Took    time.Duration // of the last attempt
}

// verifier runs tests, and keeps their results and logs in a directory.
type verifier struct {
	commit, dir string
	resume      bool
	run         func(context.Context, test, io.Writer) error
	out         io.Writer
}

// verify returns an error unless all tests have passed.
func (v verifier) verify(ctx context.Context, tests []test) error {
	results, err := v.load()
	if err != nil {
		return err
	}
	for i, t := range tests {
		if _, has := results[t.name]; has && v.resume {
			continue
		}
		delete(results, t.name)
		fmt.Fprintf(v.out, "%s (%d of %d): %s\n", t.name, i+1, len(tests), v.log(t, 1))
		r, err := v.twice(ctx, t)
		if err != nil {
			return errors.Join(err, v.save(tests, results))
		}
		results[t.name] = r
		if err := v.save(tests, results); err != nil {
			return err
		}
	}
	summary, ok := summarize(tests, results)
	fmt.Fprintf(v.out, "\n%s\n%s", v.table(tests, results), summary)
	if !ok {
		return fmt.Errorf("not all tests have passed: the logs are in %s", v.dir)
	}
	return nil
}

func (v verifier) twice(ctx context.Context, t test) (result, error) {
	r, err := v.attempt(ctx, t, 1)
	if err != nil || r.Outcome != failed {
		return r, err
	}
	if r, err = v.attempt(ctx, t, 2); r.Outcome == passed {
		r.Outcome = flaky
	}
	return r, err
}

func (v verifier) log(t test, attempt int) string {
	return filepath.Join(v.dir, fmt.Sprintf("%s.%d.log", t.name, attempt))
}

// attempt runs a test once, and prints its log if it fails. The error is not the test's.
func (v verifier) attempt(ctx context.Context, t test, number int) (result, error) {
	log, err := os.Create(v.log(t, number))
	if err != nil {
		return result{}, err
	}
	start := time.Now()
	failure := v.run(ctx, t, log)
	r := result{passed, time.Since(start).Round(time.Second)}
	text, err := os.ReadFile(log.Name())
	if err = errors.Join(err, log.Close()); err != nil {
		return result{}, err
	}
	switch {
	case ctx.Err() != nil:
		return result{}, fmt.Errorf("interrupted in %s, whose machines still run: `make verify` continues with it, `muster lab down --all` removes them", t.name)
	case failure != nil:
		r.Outcome = failed
		fmt.Fprintf(v.out, "%s", text)
	case !strings.Contains(string(text), "--- PASS: "+t.name+" "):
		r.Outcome = skipped
	}
	return r, nil
}

const resultsFile = "results.json"

func (v verifier) load() (map[string]result, error) {
	results := map[string]result{}
	path := filepath.Join(v.dir, resultsFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return results, os.MkdirAll(v.dir, 0o755)
	}
	if err == nil {
		err = json.Unmarshal(data, &results)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w: delete it to start again", path, err)
	}
	return results, nil
}

func (v verifier) save(tests []test, results map[string]result) error {
	data, err := json.MarshalIndent(results, "", "  ")
	if err != nil {
		return err
	}
	return errors.Join(
		atomicfile.Write(filepath.Join(v.dir, resultsFile), 0o644, data),
		atomicfile.Write(filepath.Join(v.dir, "results.md"), 0o644, []byte(v.table(tests, results))),
	)
}

// table returns the results in Markdown.
func (v verifier) table(tests []test, results map[string]result) string {
	var out strings.Builder
	const row = "| %-26s | %-21s | %8s |\n"
	fmt.Fprintf(&out, "Commit %s\n\n"+row+"|%s|%s|%s:|\n", v.commit, "test", "result", "time", strings.Repeat("-", 28), strings.Repeat("-", 23), strings.Repeat("-", 9))
	for _, t := range tests {
		if r, has := results[t.name]; has {
			fmt.Fprintf(&out, row, t.name, r.Outcome, r.Took)
		} else {
			fmt.Fprintf(&out, row, t.name, "not run", "")
		}
	}
	return out.String()
}

// summarize counts the results, and names the tests that have not passed at once.
func summarize(tests []test, results map[string]result) (text string, ok bool) {
	names := map[outcome][]string{}
	for _, t := range tests {
		o := results[t.name].Outcome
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
