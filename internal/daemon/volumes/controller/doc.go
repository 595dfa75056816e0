// SPDX-License-Identifier: Apache-2.0

// Package controller is `muster-storage control`. On the control plane that holds its Lease, it schedules the backups of
// local volumes, keeps their repositories and copies, and executes the tasks of package internal/volumes.
//
// All its state is in the API, and each stage of a task is stored before its work begins. So it can be killed at any
// moment, and the next leader continues.
package controller
