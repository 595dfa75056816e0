// SPDX-License-Identifier: Apache-2.0

package local

import "io"

// Tail is a writer that keeps the end of what it is given.
func Tail(limit int) (io.Writer, func() string) {
	t := &tail{limit: limit}
	return t, func() string { return string(t.data) }
}
