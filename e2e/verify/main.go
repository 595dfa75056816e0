// SPDX-License-Identifier: Apache-2.0

// Command verify runs those tests on virtual machines that have not passed with the present code, and writes
// their results to a CSV file. A test that fails is run once more, and the file names it if it passes then.
// Arguments after -- are passed to the tests.
//
// Directives in the comment of a test function describe it:
//
//	//verify:cores 2         it needs two cores. The default is 1, and 0 is for a test that mostly sleeps
//	//verify:release         it runs only with -release, or if -run selects it
//	//verify:uses PATH...    it depends on these files and directories, and tests that do not name them do not
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"slices"

	"github.com/muster-project/muster/e2e/program"
)

func main() { os.Exit(program.Main("verify", run)) }

func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	v := verifier{out: out}
	flags := flag.NewFlagSet("verify", flag.ContinueOnError)
	flags.SetOutput(errOut)
	pattern := flags.String("run", "", "regular expression for the names of the tests")
	release := flags.Bool("release", false, "also run the tier for releases")
	since := flags.String("since", "", "run only the tests that the changes since this `commit` can affect")
	dry := flags.Bool("n", false, "list the tests that would run")
	flags.StringVar(&v.dir, "out", "bin/verify", "`directory` for the logs")
	flags.StringVar(&v.file, "results", resultsFile, "`file` with the results")
	flags.BoolVar(&v.resume, "continue", false, "leave out the tests that have passed with the same inputs")
	flags.IntVar(&v.cores, "cores", runtime.NumCPU(), "`number` of cores to use")
	if err := flags.Parse(args); err != nil {
		return err
	}
	all, err := list(ctx, ".")
	if err != nil {
		return err
	}
	tests, err := choose(all, *pattern, *release)
	if err == nil && *since != "" {
		tests, err = affected(ctx, tests, *since)
	}
	if err != nil {
		return err
	}
	v.all, v.commit, v.run = all, describeTree(ctx), goTest(flags.Args()).run
	if *dry {
		return v.printPending(tests)
	}
	v.relist = func() ([]test, error) { return list(ctx, ".") }
	return v.verify(ctx, tests)
}

func choose(all []test, pattern string, release bool) ([]test, error) {
	selected, err := regexp.Compile(pattern)
	if err != nil {
		return nil, err
	}
	tests := slices.DeleteFunc(slices.Clone(all), func(t test) bool {
		return !selected.MatchString(t.name) || t.release && !release && pattern == ""
	})
	if len(tests) == 0 {
		return nil, fmt.Errorf("no test matches %q: %s lists them", pattern, resultsFile)
	}
	return tests, nil
}
