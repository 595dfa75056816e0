// SPDX-License-Identifier: Apache-2.0

// Package yamlerror corrects the line numbers in syntax errors of yaml.v3. That package counts from 0 in
// some errors, and names the start of the enclosing mapping, which can be far from the mistake.
package yamlerror

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sort"
	"strconv"

	"go.yaml.in/yaml/v3"
)

var withLine = regexp.MustCompile(`^yaml: line (\d+): (.*)$`)

// Locate returns err with the line of the mistake if it is a syntax error in text, and otherwise err itself.
// That line is the last of the shortest start of text that has the same error.
func Locate(text []byte, err error) error {
	m := withLine.FindStringSubmatch(err.Error())
	if m == nil || syntaxError(text) != m[0] {
		return err
	}
	reported, _ := strconv.Atoi(m[1]) // digits by the expression
	lines := slices.Collect(bytes.Lines(text))
	n := sort.Search(len(lines), func(n int) bool { return syntaxError(bytes.Join(lines[:n], nil)) == m[0] })
	return fmt.Errorf("yaml: line %d: %s", max(n, reported), m[2])
}

// syntaxError returns the message of the first error in text, or "".
func syntaxError(text []byte) string {
	for dec := yaml.NewDecoder(bytes.NewReader(text)); ; {
		if err := dec.Decode(new(yaml.Node)); errors.Is(err, io.EOF) {
			return ""
		} else if err != nil {
			return err.Error()
		}
	}
}
