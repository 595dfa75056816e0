// SPDX-License-Identifier: Apache-2.0

// Package metrics writes gauges in the Prometheus text format, and reads single metrics from it. An API server
// returns megabytes of it, all of which prometheus/common/expfmt would decode, and its
// imports would make muster-node larger.
package metrics

import (
	"bytes"
	"iter"
	"strconv"
	"strings"
)

// Labels returns the labels of each sample of a metric that has labels. It skips lines that
// are not in the format
// (https://prometheus.io/docs/instrumenting/exposition_formats/#text-format-details).
func Labels(text []byte, name string) iter.Seq[map[string]string] {
	begin := []byte(name + "{")
	return func(yield func(map[string]string) bool) {
		for line := range bytes.Lines(text) {
			rest, ok := bytes.CutPrefix(line, begin)
			if !ok {
				continue
			}
			if labels, ok := parse(string(rest)); ok && !yield(labels) {
				return
			}
		}
	}
}

// parse reads `name="value",...` up to a closing brace.
func parse(s string) (map[string]string, bool) {
	labels := make(map[string]string)
	for !strings.HasPrefix(s, "}") {
		name, rest, ok := strings.Cut(s, "=")
		if !ok || !strings.HasPrefix(rest, `"`) {
			return nil, false
		}
		quoted, err := strconv.QuotedPrefix(rest) // Go has the same three escapes, and others
		if err != nil {
			return nil, false
		}
		if labels[name], err = strconv.Unquote(quoted); err != nil {
			return nil, false
		}
		s = strings.TrimPrefix(rest[len(quoted):], ",")
	}
	return labels, true
}
