// SPDX-License-Identifier: Apache-2.0

// Package cmdline formats commands that people paste into a shell.
package cmdline

import (
	"strings"

	"github.com/muster-project/muster/remote"
)

// Quote returns arguments as a shell reads them.
func Quote(argv ...string) string {
	text, err := remote.Quote(argv)
	if err != nil { // a NUL byte, which no argument has
		return strings.Join(argv, " ")
	}
	return text
}
