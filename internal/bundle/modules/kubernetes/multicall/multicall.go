// SPDX-License-Identifier: Apache-2.0

// Package multicall selects one of several programs that share a file.
package multicall

import (
	"path/filepath"
	"slices"
)

// Pick returns the arguments for the program that args select, its own name
// first, or nil if they select none of programs. args[0] is the name that the
// process was started with: it selects a program, as with busybox, and if it is
// no program's name, the first argument does.
func Pick(args, programs []string) []string {
	for n := range min(2, len(args)) {
		if name := filepath.Base(args[n]); slices.Contains(programs, name) {
			return append([]string{name}, args[n+1:]...)
		}
	}
	return nil
}
