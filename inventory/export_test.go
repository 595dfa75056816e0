// SPDX-License-Identifier: Apache-2.0

package inventory

// MostLines returns how many lines a file has at most.
func MostLines(text []byte) int { return mostLines(text) }
