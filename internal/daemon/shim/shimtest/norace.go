// SPDX-License-Identifier: Apache-2.0

//go:build !race

package shimtest

const (
	raceFlag = "-race=false"
	cgo      = "CGO_ENABLED=0"
)

// Slowness is how much longer programs take than usual.
const Slowness = 1
