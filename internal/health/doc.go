// SPDX-License-Identifier: Apache-2.0

// Package health collects evidence about a cluster, and judges it.
//
// The evidence has three sources:
//
//   - Probes: each host tests its own services (internal/health/probes), and a real pod on each node is started through the API,
//     has its log read, and reaches other pods, the API, DNS and a Service that was created just now.
//   - The checks of package preflight.
//   - Differences from the inventory, and failed runs. These are expensive, and are collected only after a probe has failed.
//
// The judgement is a pure function, which gives each finding a severity and marks it as a cause or as a symptom of one.
// [Look] returns all of that, and [Review] what can be known without creating a pod. [Probe] returns only the probes of some
// hosts, which package gate compares before and after a change.
package health
