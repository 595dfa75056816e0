// SPDX-License-Identifier: Apache-2.0

// Package diagnosetest writes the documents about faults from what tests have
// found.
package diagnosetest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/health/diagnose"
)

// Document is a page about the faults of a table, each with an example. One without an example
// fails the test.
func Document(t *testing.T, preface string, faults diagnose.FaultTable, said map[string]*diagnose.Finding) []byte {
	t.Helper()
	var doc strings.Builder
	doc.WriteString(preface)
	link := ""
	for _, f := range faults {
		example := said[string(f.Code)]
		if example == nil {
			t.Errorf("%s has no row in this test", string(f.Code))
			continue
		}
		if f.Link != link {
			link = f.Link
			fmt.Fprintf(&doc, "\n## %s\n", strings.ToUpper(link[:1])+link[1:])
		}
		fmt.Fprintf(&doc, "\n### %s\n\n**You see:** %s.\n\n**muster says:**\n\n", string(f.Code), f.Symptom)
		for _, line := range append([]string{example.Says}, example.Evidence...) {
			fmt.Fprintf(&doc, "    %s\n", line)
		}
		fmt.Fprintf(&doc, "\n**Do:** %s.\n", f.Remedy)
	}
	return []byte(doc.String())
}
