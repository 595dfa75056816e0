// SPDX-License-Identifier: Apache-2.0

// Package workload is the account of what runs in a cluster: which workloads are available, why the others are not,
// which pods cannot leave their node, and which would not fit elsewhere. Plans, the health gate, drains, the waits for
// manifests and charts, `muster status`, the diagnoses and the web interface all use it.
//
// The types have the parts of Kubernetes' own that matter here. Those would make muster-node a third larger.
package workload
