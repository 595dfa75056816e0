// SPDX-License-Identifier: Apache-2.0

// Command verify runs the tests on virtual machines one after the other, and writes a table of
// their results. A test that fails is run once more, and the table names it if it passes then.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"
)

func main() {
	pattern := flag.String("run", "", "regular expression for the names of the tests")
	dir := flag.String("out", "bin/verify", "directory for the results and logs of each commit")
	resume := flag.Bool("continue", false, "keep the results that this commit has, and run the other tests")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx, *pattern, *dir, *resume)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "verify:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, pattern, dir string, resume bool) error {
	selected, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	commit, err := describeTree(ctx)
	if err != nil {
		return err
	}
	tests, err := list(ctx, selected)
	if err != nil {
		return err
	}
	v := verifier{commit: commit, dir: filepath.Join(dir, commit), resume: resume, run: goTest, out: os.Stdout}
	return v.verify(ctx, tests)
}
