// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Fault is an error in the file.
type Fault struct {
	File    string `json:"file,omitempty"` // path of the base file that has the value; empty for the inventory's own file
	Path    string `json:"path"`           // such as hosts[2].address; empty for the whole file
	Line    int    `json:"line"`           // 1-based; 0 if the whole file is at fault
	Problem string `json:"problem"`        // what is wrong, with the value
	Hint    string `json:"hint,omitempty"` // what to write instead, if known
}

// String returns one line: where, what, and what to write instead.
func (f Fault) String() string {
	var b strings.Builder
	if f.File != "" {
		b.WriteString(f.File + ", ")
	}
	if f.Line > 0 {
		fmt.Fprintf(&b, "line %d: ", f.Line)
	}
	if f.Path != "" {
		b.WriteString(f.Path + ": ")
	}
	b.WriteString(f.Problem)
	if f.Hint != "" {
		b.WriteString("; " + f.Hint)
	}
	return b.String()
}

// Faults are all faults of an inventory, sorted by file, line and path.
type Faults []Fault

// Error lists each fault on a line of its own.
func (fs Faults) Error() string {
	lines := make([]string, 0, len(fs)+1)
	noun := "errors"
	if len(fs) == 1 {
		noun = "error"
	}
	lines = append(lines, fmt.Sprintf("inventory: %d %s", len(fs), noun))
	for _, f := range fs {
		lines = append(lines, "  "+f.String())
	}
	return strings.Join(lines, "\n")
}

// ExitCode is the exit code of a command that stops at an invalid file.
func (fs Faults) ExitCode() int { return 3 }

func (fs Faults) sort() {
	slices.SortFunc(fs, func(a, b Fault) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Path, b.Path), cmp.Compare(a.Problem, b.Problem))
	})
}
