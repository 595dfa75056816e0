// SPDX-License-Identifier: Apache-2.0

// Package all has the list of phases: the first file to read. The order is
// that of `muster phase` and of the reports; what really waits for what is in
// the tasks.
//
// # Rollouts
//
// `muster rolling` is one plan, too (all.Rolling): a stage for each control plane and for each tenth of the workers,
// which the next one needs. step.Command runs the operator's program as a unit of systemd, so that it does not end with
// the connection. The agent ends with a machine that reboots, so package pool repeats step.Reboot over new connections,
// until the host has another boot ID.
package all
