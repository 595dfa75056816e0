// SPDX-License-Identifier: Apache-2.0

package render

import "slices"

// runbooks has the faults that each page of the manual is for.
var runbooks = map[string][]string{
	"`muster help emergencies kubectl`":      {"api-checks", "api-none-ready", "api-socket"},
	"`muster help emergencies quorum`":       {"quorum-lost", "quorum-down", "data-lost", "etcd-member"},
	"`muster help emergencies notready`":     {"host-unreachable", "api-isolated", "kubelet-silent", "node-absent"},
	"`muster help emergencies disk`":         {"disk-full", "etcd-full"},
	"`muster help emergencies certificates`": {"api-tls", "renewal", "certificates-end"},
	"`muster help emergencies upgrade`":      {"version-skew", "other-version"},
	"`muster help emergencies change`":       {"last-run"},
	"`muster help dead-host`":                {"node-lost", "node-out-of-service"},
	"`muster help backup-and-restore`":       {"backup-fails"},
}

// Runbook returns a line with the command that shows the runbook for a fault, or "" if there is none.
func Runbook(fault string) string {
	for command, faults := range runbooks {
		if slices.Contains(faults, fault) {
			return "  runbook: " + command + "\n"
		}
	}
	return ""
}
