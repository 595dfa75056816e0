// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"fmt"
	"strings"
)

// CheckFormat returns an error for the mark of a host whose state a newer muster has written. Its line
// "format: N" is the version of all state there: mark, records, shim and etcd's directory. 0 is omitted.
// A release that changes one of them raises it first, so that older ones install no program that would misread it.
func CheckFormat(mark string) error {
	if format := markValue(mark, "format"); format != "" && format != "0" {
		return fmt.Errorf("its state has the unknown format %q: a newer muster has changed this host: use that version", format)
	}
	return nil
}

// ClusterOf returns the cluster in the mark of a host, or "" without a mark.
func ClusterOf(mark string) string { return markValue(mark, MarkCluster) }

func markValue(mark, key string) string {
	for line := range strings.Lines(mark) {
		if value, found := strings.CutPrefix(line, key+": "); found {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
