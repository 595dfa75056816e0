// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// describeTree returns the commit, followed by a plus sign if the work tree has other code.
func describeTree(ctx context.Context) string {
	commit, err := exec.CommandContext(ctx, "git", "rev-parse", "--short=8", "HEAD").Output()
	if err != nil {
		return "none" // a source archive
	}
	name := strings.TrimSpace(string(commit))
	if changes, err := exec.CommandContext(ctx, "git", "status", "--porcelain", "--", ":!*.md", ":!"+resultsFile).Output(); err != nil || len(changes) > 0 {
		name += "+"
	}
	return name
}

// affected returns the tests whose inputs differ from those at a commit.
func affected(ctx context.Context, tests []test, commit string) ([]test, error) {
	dir, err := os.MkdirTemp("", "muster-verify-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	const unpack = `git archive -o "$1/tree.tar" --end-of-options "$0" && tar -xf "$1/tree.tar" -C "$1"`
	if out, err := exec.CommandContext(ctx, "sh", "-c", unpack, commit, dir).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("read commit %q from the history: %s", commit, strings.TrimSpace(string(out)))
	}
	before, err := list(ctx, dir)
	return slices.DeleteFunc(tests, func(t test) bool { return slices.ContainsFunc(before, t.same) }), err
}
