// SPDX-License-Identifier: Apache-2.0

// Package api has the messages between containerd and a shim, as defined by
// github.com/containerd/containerd/api: the task service (runtime/task/v3),
// events, the bootstrap protocol and the options of runc. Tests compare each one
// with that module's generated code.
package api
