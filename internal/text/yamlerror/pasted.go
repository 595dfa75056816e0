// SPDX-License-Identifier: Apache-2.0

package yamlerror

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"
)

// The words for a result of NoBreakSpace.
const (
	NoBreakProblem = "a no-break space (U+00A0)"
	NoBreakHint    = "replace each one with an ordinary space; text that is copied from a web page often has them"
)

// asSyntax matches a no-break space in a place where an ordinary one would be part of YAML's syntax.
var asSyntax = regexp.MustCompile("(^|[: ]|^ *-)\u00a0|\u00a0(#|$)")

// atEdge matches those that matter in a value on the line of its key. Within such a value, one is ordinary text.
var atEdge = regexp.MustCompile("^\u00a0|\u00a0(#|$)")

// NoBreakSpace returns the first line in which a no-break space changes the meaning of YAML, or 0. One in a comment, or in a
// quoted or block text, is not counted.
func NoBreakSpace(text []byte) int {
	if !bytes.ContainsRune(text, '\u00a0') {
		return 0
	}
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var root yaml.Node
		if err := documents.Decode(&root); errors.Is(err, io.EOF) {
			return 0
		} else if err != nil {
			return slices.IndexFunc(bytes.Split(text, []byte("\n")), asSyntax.Match) + 1
		}
		if line := pastedIn(&root); line > 0 {
			return line
		}
	}
}

func pastedIn(n *yaml.Node) int {
	if n.Kind == yaml.ScalarNode && n.Style == 0 && asSyntax.MatchString(n.Value) {
		return n.Line
	}
	for i, below := range n.Content {
		besideKey := n.Kind == yaml.MappingNode && i%2 == 1 && below.Line == n.Content[i-1].Line
		if besideKey && below.Kind == yaml.ScalarNode && !atEdge.MatchString(below.Value) {
			continue
		}
		if line := pastedIn(below); line > 0 {
			return line
		}
	}
	return 0
}
