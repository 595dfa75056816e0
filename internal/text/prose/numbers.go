// SPDX-License-Identifier: Apache-2.0

package prose

import (
	"fmt"
	"time"
)

// Plural is a number with its noun.
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Ago is a duration in the largest unit that says enough.
func Ago(d time.Duration) string {
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(d.Hours()))
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}

// AgoWithMinutes is Ago with the minutes of a time in hours.
func AgoWithMinutes(d time.Duration) string {
	if minutes := int(d.Minutes()) % 60; d >= 2*time.Hour && d < 48*time.Hour && minutes > 0 {
		return fmt.Sprintf("%s %d min", Ago(d), minutes)
	}
	return Ago(d)
}

// Bytes is a size for people: 832 B, 33.9 MB.
func Bytes(n int64) string {
	switch {
	case n < 1000:
		return fmt.Sprintf("%d B", n)
	case n < 1000*1000:
		return fmt.Sprintf("%.1f kB", float64(n)/1e3)
	default:
		return fmt.Sprintf("%.1f MB", float64(n)/1e6)
	}
}
