// SPDX-License-Identifier: Apache-2.0

package main

import "time"

// result is all that was measured of one contender at one size. It travels as
// JSON from the machine to the report.
type result struct {
	Contender contender
	Services  int

	Cold       time.Duration   // from the start of the process until the kernel was complete
	Changes    []time.Duration // from one event to the kernel
	RollingCPU time.Duration
	RestCPU    time.Duration // in restTime
	PeakRSS    uint64
	PeakMemory uint64 // of the contender and what it started, page cache included
}
