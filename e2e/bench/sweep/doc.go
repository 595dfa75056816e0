// SPDX-License-Identifier: Apache-2.0

// Package sweep times the commands of muster, the pages of `muster ui` and the Go examples, each on inputs of three sizes that
// grow tenfold, and flags what grows faster than its input. It has only benchmarks:
//
//	go test -run NONE -bench . -timeout 0 ./e2e/bench/sweep
//
// Each prints a table. BenchmarkFake uses fake hosts (package fakefleet), and BenchmarkLab has the inputs that need real ones.
package sweep
