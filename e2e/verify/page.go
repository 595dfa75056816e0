// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

const pageHead = `# Scenarios

These tests need [virtual machines](lab.md). The comment on each test's function says what it does.
` + "`make verify`" + ` runs them and writes this page; [CONTRIBUTING.md](../CONTRIBUTING.md#scenarios) has its options.

Each row names the commit that the test last ran on, with a plus sign if the work tree had changes. The last column is a hash of
all that the test depends on. A result is valid only while that hash is the same, and a row without one has to run again.
A test that fails is run once more. The minutes include what the test had to compile, and other tests may have run beside it.

| test | tier | cores | result | minutes | commit | inputs |
|---|---|--:|---|--:|---|---|
`

// load reads the results from the page.
func (v *verifier) load() error {
	v.results = map[string]result{}
	text, err := os.ReadFile(v.page)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for line := range strings.Lines(string(text)) {
		cells := strings.Split(line, "|")
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		if len(cells) != 9 {
			continue
		}
		if minutes, err := strconv.Atoi(cells[5]); err == nil {
			v.results[cells[1]] = result{outcome(cells[4]), minutes, cells[6], cells[7]}
		}
	}
	return nil
}

func (v *verifier) save() error {
	page := []byte(pageHead)
	for _, t := range v.all {
		tier := "change"
		if t.release {
			tier = "release"
		}
		page = fmt.Appendf(page, "| %s | %s | %d ", t.name, tier, t.cores)
		if r, has := v.results[t.name]; has {
			page = fmt.Appendf(page, "| %s | %d | %s | %s |\n", r.outcome, r.minutes, r.commit, r.key)
		} else {
			page = append(page, "| not run | | | |\n"...)
		}
	}
	return atomicfile.Write(v.page, 0o644, page)
}
