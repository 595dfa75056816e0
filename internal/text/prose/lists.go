// SPDX-License-Identifier: Apache-2.0

package prose

import (
	"fmt"
	"strings"
)

// ShortList names the first of many hosts.
func ShortList(names []string) string {
	const most = 5
	if more := len(names) - most; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), more)
	}
	return strings.Join(names, ", ")
}

// FirstLines returns the first lines, and one that counts the others.
func FirstLines(lines []string, most int) []string {
	if more := len(lines) - most; more > 0 {
		return append(lines[:most:most], fmt.Sprintf("and %d more", more))
	}
	return lines
}
