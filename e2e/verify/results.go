// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// resultsFile is the record of the scenarios, relative to the root of the repository. CONTRIBUTING.md explains its columns.
const resultsFile = "e2e/results.csv"

func columns() []string {
	return []string{"test", "tier", "cores", "result", "minutes", "commit", "inputs"}
}

// load reads the results from the file.
func (v *verifier) load() error {
	v.results = map[string]result{}
	text, err := os.ReadFile(v.file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	reader := csv.NewReader(bytes.NewReader(text))
	reader.FieldsPerRecord = len(columns())
	rows, err := reader.ReadAll()
	if err != nil {
		return fmt.Errorf("read %s: %w", v.file, err)
	}
	for _, row := range rows {
		if minutes, err := strconv.Atoi(row[4]); err == nil { // the header, and tests that have not run, have none
			v.results[row[0]] = result{outcome(row[3]), minutes, row[5], row[6]}
		}
	}
	return nil
}

func (v *verifier) save() error {
	rows := [][]string{columns()}
	for _, t := range v.all {
		tier := "change"
		if t.release {
			tier = "release"
		}
		row := []string{t.name, tier, strconv.Itoa(t.cores)}
		if r, has := v.results[t.name]; has {
			row = append(row, string(r.outcome), strconv.Itoa(r.minutes), r.commit, r.key)
		} else {
			row = append(row, "not run", "", "", "")
		}
		rows = append(rows, row)
	}
	var text bytes.Buffer
	if err := csv.NewWriter(&text).WriteAll(rows); err != nil {
		return err
	}
	return atomicfile.Write(v.file, 0o644, text.Bytes())
}
