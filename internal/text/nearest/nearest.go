// SPDX-License-Identifier: Apache-2.0

// Package nearest finds the known name that a mistyped one most likely stands
// for.
package nearest

import (
	"cmp"
	"slices"
	"strings"
)

// maxLength of a word in bytes. Longer words are not typing errors; comparing
// them would take long on a file that is no inventory.
const maxLength = 64

// One returns the known word that a mistyped one most likely stands for, or "" if
// none is near: at most two edits, and fewer than half its letters. Of equally
// near words it returns the first.
func One(word string, known []string) string {
	best, found := 3, ""
	if len(word) > maxLength {
		return ""
	}
	for _, k := range known {
		if d := edits(word, k); d < best && 2*d < len(k) {
			best, found = d, k
		}
	}
	return found
}

// Three returns at most three names, the most similar first. Equally similar
// names keep their order. If one name contains the other, that counts as one
// edit: "shim" means "containerd-shim-runc-v2".
func Three(name string, names []string) []string {
	near := slices.Clone(names)
	slices.SortStableFunc(near, func(x, y string) int {
		return cmp.Compare(distance(name, x), distance(name, y))
	})
	return near[:min(3, len(near))]
}

func distance(x, y string) int {
	if x != "" && strings.Contains(y, x) || y != "" && strings.Contains(x, y) {
		return 1
	}
	return edits(x, y)
}

// edits returns the Levenshtein distance in bytes.
func edits(x, y string) int {
	row := make([]int, len(y)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(x) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(y) {
			change := diagonal
			if x[i] != y[j] {
				change++
			}
			diagonal = row[j+1]
			row[j+1] = min(change, row[j]+1, diagonal+1)
		}
	}
	return row[len(y)]
}
