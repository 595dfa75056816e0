// SPDX-License-Identifier: Apache-2.0

// Command shim runs containerd's own client tests against muster's shim in both
// of its modes, and against containerd's, and writes into a section of a
// Markdown file which tests do not pass everywhere, and why.
//
// The tests are upstream's, built unchanged from their module (suite/go.mod pins
// it). Their images are made here, and served by a registry that stands for all
// others.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/program"
)

func main() { os.Exit(program.Main("conformance", run)) }

type options struct {
	programs, busybox string
	out, dir, match   string
	only, with        string
	lab               bool
	built             string
}

func parse(args []string, errOut io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("shim", flag.ContinueOnError)
	flags.SetOutput(errOut)
	flags.StringVar(&o.programs, "programs", "bin", "`directory` with containerd, containerd-shim-runc-v2 and runc (muster bundle extract)")
	flags.StringVar(&o.busybox, "busybox", "/bin/busybox", "static busybox, which all images are made of")
	flags.StringVar(&o.out, "out", "", "Markdown `file` whose section is replaced (docs/development/shim-conformance.md)")
	flags.StringVar(&o.dir, "keep", "", "`directory` for all that is built and written; else a temporary one")
	flags.StringVar(&o.match, "run", "", "run only tests that this regular expression matches")
	flags.StringVar(&o.only, "only", "", "run only this suite: client or cri")
	flags.StringVar(&o.with, "with", "", "run only with contenders whose names have this in them")
	flags.BoolVar(&o.lab, "lab", false, "run the tests in a virtual machine, which has systemd and cgroup v2")
	flags.StringVar(&o.built, "built", "", "`directory` with all that is built, as -lab fills it; write the results as JSON")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, errors.New("want no arguments")
	}
	var err error
	o.programs, err = filepath.Abs(o.programs)
	return o, err
}

// run is the program.
func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	o, err := parse(args, errOut)
	if err != nil {
		return err
	}
	if os.Geteuid() != 0 {
		return errors.New("containers need root")
	}
	if o.built != "" {
		all, err := testAll(ctx, o, newPlace(o.built, o.programs), errOut)
		if err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(all)
	}
	here, err := document.Here(ctx)
	if err != nil {
		return err
	}
	dir, remove, err := workDir(o.dir)
	if err != nil {
		return err
	}
	defer remove()
	p := newPlace(dir, o.programs)
	if err := p.build(ctx); err != nil {
		return fmt.Errorf("build the tests: %w", err)
	}
	var all outcomes
	if o.lab {
		all, here.Kernel, err = testInMachine(ctx, o, p, errOut)
	} else {
		all, err = testAll(ctx, o, p, errOut)
	}
	if err != nil {
		return err
	}
	for _, s := range suites() {
		if len(all[s.name]) == 0 {
			continue
		}
		if err := publish(o, s, here, all[s.name], out); err != nil {
			return err
		}
	}
	return nil
}

// outcomes are those of all contenders, by suite.
type outcomes map[string][]outcome

// testAll runs the tests that were built.
func testAll(ctx context.Context, o options, p place, log io.Writer) (outcomes, error) {
	if err := p.serve(ctx, o.busybox); err != nil {
		return nil, err
	}
	defer p.images.Close() //nolint:errcheck // it has no client any more
	all := outcomes{}
	for _, s := range suites() {
		if o.only != "" && o.only != s.name {
			continue
		}
		for _, c := range contenders() {
			if !strings.Contains(c.name, o.with) {
				continue
			}
			fmt.Fprintf(log, "%s tests with %s\n", s.name, c.name)
			results, err := p.test(ctx, s, c, o.match)
			if err != nil {
				return nil, err
			}
			all[s.name] = append(all[s.name], outcome{c.name, results})
		}
	}
	return all, nil
}

func publish(o options, s suite, here document.Place, all []outcome, out io.Writer) error {
	section, err := render(here, s, o, all)
	if err != nil {
		return err
	}
	if o.out == "" {
		_, err = out.Write(section)
		return err
	}
	name := s.name
	if o.lab {
		name += "-cgroup-v2"
	}
	return document.Section{Name: name, By: "e2e/conformance/shim"}.Replace(o.out, section)
}

func workDir(keep string) (dir string, remove func(), err error) {
	if keep == "" {
		dir, err = os.MkdirTemp("", "muster-shim-conformance-")
		return dir, func() { os.RemoveAll(dir) }, err
	}
	if dir, err = filepath.Abs(keep); err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	return dir, func() {}, err
}
