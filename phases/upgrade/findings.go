// SPDX-License-Identifier: Apache-2.0

package upgrade

import (
	"slices"

	"github.com/muster-project/muster/phases/preflight"
)

// check is a row of the table of checks. Its findings are those of package preflight, and are
// reported together with them.
type check = preflight.Explanation

// Checks that flags of a drain accept.
const (
	LocalData     = "local-data"
	UnmanagedPods = "unmanaged-pods"
)

// Checks before an upgrade. The errors are what a drain does not get past, and what the new
// version breaks.
var (
	removedAPIs = check{
		Name: "removed-apis", Severity: preflight.Error, Wanted: "no requests for APIs that the new version lacks",
		Remedy: "change these clients to a later version of the API (https://kubernetes.io/docs/reference/using-api/deprecation-guide/); " +
			"if they were changed since, or do not matter, pass `--ignore removed-apis`",
	}
	deprecatedAPIs = check{
		Name: "deprecated-apis", Severity: preflight.Warning, Wanted: "no requests for deprecated APIs",
		Remedy: "the new version still has them: change these clients before a later upgrade",
	}
	blockingBudgets = check{
		Name: "blocking-budgets", Severity: preflight.Error, Wanted: "disruption budgets that allow an eviction",
		Remedy: "the node could never be drained: run more of its pods, or change or delete the budget",
	}
	waitingBudgets = check{
		Name: "waiting-budgets", Severity: preflight.Warning, Wanted: "as many ready pods as disruption budgets need to allow an eviction now",
		Remedy: "the drain waits until other pods are ready: find out why they are not",
	}
	unmanagedPods = check{
		Name: UnmanagedPods, Severity: preflight.Error, Wanted: "a controller for each pod, which recreates it on another node",
		Remedy: "save what is needed and delete them, or pass `--delete-unmanaged`",
	}
	localData = check{
		Name: LocalData, Severity: preflight.Error, Wanted: "no pods with emptyDir volumes, which are deleted with the pod",
		Remedy: "pass `--delete-local-data` if they are only caches; otherwise save them first",
	}
	pinnedPods = check{
		Name: "pinned-pods", Severity: preflight.Warning, Wanted: "pods whose volumes other nodes can mount",
		Remedy: "these pods are down until the node returns: choose a time when that is acceptable",
	}
	noRoom = check{
		Name: "no-room", Severity: preflight.Warning, Wanted: "another node that can take each pod",
		Remedy: "these pods are Pending until the node returns: add a node, lower the pods' requests, or choose a time when that is acceptable",
	}
	podRoom = check{
		Name: "pod-room", Severity: preflight.Error, Wanted: "room for the node's pods with the kubelet's new settings",
		Remedy: "the kubelet would end these pods: correct kubeReserved, systemReserved, evictionHard or maxPods under the inventory's key `kubelet`, " +
			"or move the pods first with `muster maintenance HOST on`",
	}
	singleReplicas = check{
		Name: "single-replicas", Severity: preflight.Warning, Wanted: "ready pods on two nodes, so that one serves while the other moves",
		Remedy: "these workloads are down until their pods have started elsewhere, usually for a few seconds: add replicas and a disruption budget, or choose a time when that is acceptable",
	}
)

// Explain describes all checks, in the order of their findings.
func Explain() []preflight.Explanation {
	return []check{removedAPIs, deprecatedAPIs, blockingBudgets, waitingBudgets, unmanagedPods, localData, podRoom, pinnedPods, noRoom, singleReplicas}
}

// found returns a finding of a check.
func found(c check, host, measured string) preflight.Finding {
	return preflight.Finding{Host: host, Check: c.Name, Severity: c.Severity, Measured: measured, Wanted: c.Wanted, Remedy: c.Remedy}
}

// Accept returns the findings with the errors of the named checks as warnings.
func Accept(findings []preflight.Finding, checks ...string) []preflight.Finding {
	accepted := slices.Clone(findings)
	for i, f := range accepted {
		if slices.Contains(checks, f.Check) {
			accepted[i].Severity = preflight.Warning
		}
	}
	return accepted
}
