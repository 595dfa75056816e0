// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/text/yamlerror"
)

// pastedProblem describes the result of yamlerror.NoBreakSpace for a file that the inventory refers to, or returns "".
func pastedProblem(text []byte) string {
	if line := yamlerror.NoBreakSpace(text); line > 0 {
		return fmt.Sprintf("has %s on line %d", yamlerror.NoBreakProblem, line)
	}
	return ""
}

// typed is merged for a file that a person edits. A stored copy has to open whatever it has.
func typed(data []byte) (*yaml.Node, *Fault) {
	if line := yamlerror.NoBreakSpace(data); line > 0 {
		return nil, &Fault{Line: line, Problem: yamlerror.NoBreakProblem, Hint: yamlerror.NoBreakHint}
	}
	return merged(data)
}
