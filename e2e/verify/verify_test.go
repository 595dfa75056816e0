// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// script has the endings of the attempts of each test: PASS, FAIL, SKIP, or STOP for an interruption.
type script map[string][]string

func (s script) verify(t *testing.T, dir string, resume bool, names ...string) (out string, ran []string, err error) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var printed strings.Builder
	v := verifier{commit: "abc123", dir: dir, file: filepath.Join(dir, "results.csv"), resume: resume, out: &printed, run: func(_ context.Context, one test, _ string, log io.Writer) error {
		ending := s[one.name][0]
		s[one.name], ran = s[one.name][1:], append(ran, one.name)
		fmt.Fprintf(log, "--- %s: %s (1.00s)\n", ending, one.name)
		if ending == "STOP" {
			stop()
		}
		if ending == "FAIL" || ending == "STOP" {
			return errors.New("exit status 1")
		}
		return nil
	}}
	var tests []test
	for _, name := range names {
		name, key, _ := strings.Cut(name, "@")
		tests = append(tests, test{name: name, cores: 1, key: "k" + key})
	}
	v.all, v.relist = tests, func() ([]test, error) { return tests, nil }
	err = v.verify(ctx, tests)
	return printed.String(), ran, err
}

func TestEndOfOutput(t *testing.T) {
	for _, c := range []struct {
		attempts []string
		end      string
		ok       bool
	}{
		{[]string{"PASS"}, "1 passed, 0 failed\n", true},
		{[]string{"FAIL", "PASS"}, "1 passed, 0 failed\npassed when run again: TestA\n", true},
		{[]string{"FAIL", "FAIL"}, "0 passed, 1 failed\nfailed: TestA\n", false},
		{[]string{"SKIP"}, "0 passed, 1 failed\nskipped: TestA\n", false},
	} {
		out, ran, err := script{"TestA": c.attempts}.verify(t, t.TempDir(), false, "TestA")
		if !strings.HasSuffix(out, c.end) || (err == nil) != c.ok || len(ran) != len(c.attempts) {
			t.Errorf("%v: ran %v, error %v, printed\n%s", c.attempts, ran, err, out)
		}
	}
}

func TestContinuesAfterAnInterruption(t *testing.T) {
	dir, names := t.TempDir(), []string{"TestA", "TestB", "TestC"}
	s := script{"TestA": {"PASS", "PASS"}, "TestB": {"STOP", "PASS"}, "TestC": {"PASS"}}
	if _, _, err := s.verify(t, dir, true, names...); err == nil || !strings.Contains(err.Error(), "interrupted in TestB") {
		t.Fatal(err)
	}
	table, err := os.ReadFile(filepath.Join(dir, "results.csv"))
	if err != nil || !strings.Contains(string(table), "TestA,change,1,passed,1,abc123,k\n") || strings.Count(string(table), "not run") != 2 {
		t.Errorf("%v\n%s", err, table)
	}
	if out, ran, err := s.verify(t, dir, true, names...); err != nil || !slices.Equal(ran, names[1:]) || !strings.HasSuffix(out, "3 passed, 0 failed\n") {
		t.Errorf("ran %v, error %v, printed\n%s", ran, err, out)
	}
	if _, ran, _ := s.verify(t, dir, false, "TestA"); len(ran) != 1 {
		t.Error("without -continue an earlier result was taken")
	}
}

func TestRunsWhatChangedOrFailed(t *testing.T) {
	dir, s := t.TempDir(), script{"TestA": {"PASS"}, "TestB": {"PASS", "PASS"}, "TestC": {"FAIL", "FAIL", "PASS"}}
	if _, _, err := s.verify(t, dir, true, "TestA@1", "TestB@1", "TestC@1"); err == nil {
		t.Error("a failure was not reported")
	}
	if _, ran, err := s.verify(t, dir, true, "TestA@1", "TestB@2", "TestC@1"); err != nil || !slices.Equal(ran, []string{"TestB", "TestC"}) {
		t.Errorf("ran %v, error %v", ran, err)
	}
}

func TestSharesTheCores(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		tests := []test{{name: "A", cores: 1, key: "k"}, {name: "B", cores: 1}, {name: "C", cores: 1}, {name: "Sleeps"}, {name: "Wide", cores: 4}}
		starts, begun := map[string]time.Duration{"Wide": 0, "Sleeps": time.Hour, "A": time.Hour, "B": time.Hour, "C": 2 * time.Hour}, time.Now()
		v := verifier{commit: "abc", dir: dir, file: dir + "/results.csv", cores: 2, out: io.Discard}
		v.relist = func() ([]test, error) { return tests[1:], nil }
		v.run = func(_ context.Context, one test, _ string, log io.Writer) error {
			if got := time.Since(begun); got != starts[one.name] {
				t.Errorf("%s starts after %s, want %s", one.name, got, starts[one.name])
			}
			time.Sleep(time.Hour)
			_, err := fmt.Fprintf(log, "--- PASS: %s ", one.name)
			return err
		}
		if err := v.verify(t.Context(), tests); err != nil {
			t.Fatal(err)
		}
		if r := v.results["A"]; r.key != "" || r.commit != "abc+" {
			t.Errorf("a test whose inputs changed during the run has %+v", r)
		}
	})
}
