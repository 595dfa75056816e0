// SPDX-License-Identifier: Apache-2.0

// Package volumes has what the API stores about the backups and moves of local volumes.
//
// Each volume has a restic repository on another node, its keeper, and a Record in the API. One control plane runs the
// controller (internal/daemon/volumes/controller), which schedules backups and executes each Task. It drives the
// service of the nodes (internal/daemon/volumes/node). Commands only create tasks and wait for them, so a command
// that is killed interrupts nothing.
package volumes
