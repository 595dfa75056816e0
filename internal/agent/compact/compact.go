// SPDX-License-Identifier: Apache-2.0

// Package compact shortens the journal of a host. It only deletes whole lines, so all releases can read the result.
package compact

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

const (
	// minSaving is the number of bytes by which a journal has to shrink for it to be written again.
	minSaving = 1 << 20
	// recentLines is the number of last lines that always stay, for administrators who read the file.
	recentLines = 1000
)

// entry has the fields of agent.Entry that decide whether a line stays.
type entry struct {
	step.Ref
	Before *struct{} `json:"Before"`
}

// Journal deletes the old lines of a journal that only record the end of a step. The last such line of a step stays
// if needed reports true for the step's ID. The file is replaced atomically, so no process may have it open for writing.
func Journal(path string, needed func(step.ID) bool) error {
	info, err := os.Stat(path)
	if err != nil || info.Size() < minSaving {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	lines := slices.Collect(bytes.Lines(text))
	seen := make(map[step.ID]bool)
	for i, line := range slices.Backward(lines) {
		var e entry
		if !bytes.HasSuffix(line, []byte("\n")) || json.Unmarshal(line, &e) != nil || e.Before != nil {
			continue
		}
		id := e.Identify()
		if i < len(lines)-recentLines && (seen[id] || !needed(id)) {
			lines[i] = nil
		}
		seen[id] = true
	}
	short := bytes.Join(lines, nil)
	if len(text)-len(short) < minSaving {
		return nil
	}
	return atomicfile.Write(path, 0o600, short)
}
