// SPDX-License-Identifier: Apache-2.0

// Package records keeps the records of runs on a host: one file for each run, to which lines of JSON are
// appended while the run works, and for the last run what is needed to undo it.
//
// # Undo
//
// cluster.Run sends the ID of the run with each task. Before a step changes a host, the agent appends it to the run's
// record (internal/agent/records; plan/history merges those of all hosts), and saves its inverse (step.Invert): a step that
// restores the file, parameter or object. cluster.Undo is a plan of step.Revert, which executes an inverse on the host
// that has it. plan/saved has the file of a saved plan (docs/development/decisions.md).
package records
