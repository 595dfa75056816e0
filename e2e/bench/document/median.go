// SPDX-License-Identifier: Apache-2.0

package document

import (
	"cmp"
	"slices"
)

// Median returns the middle one of several values, of an even number the upper of the
// middle two, or 0 if there are none.
func Median[T cmp.Ordered](values []T) (median T) {
	if len(values) == 0 {
		return median
	}
	return slices.Sorted(slices.Values(values))[len(values)/2]
}
