// SPDX-License-Identifier: Apache-2.0

//go:build race

package shimtest

// If the test has the race detector, so do the programs.
const (
	raceFlag = "-race"
	cgo      = "CGO_ENABLED=1"
)

// Slowness is how much longer programs take than usual.
const Slowness = 20
