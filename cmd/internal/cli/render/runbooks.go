// SPDX-License-Identifier: Apache-2.0

package render

import (
	"slices"

	"github.com/muster-project/muster/internal/health/fault"
)

// runbooks has the faults that each page of the manual is for.
var runbooks = map[string][]fault.Code{
	"`muster help emergencies kubectl`":      {fault.APIChecks, fault.APINoneReady, fault.APISocket},
	"`muster help emergencies quorum`":       {fault.QuorumLost, fault.QuorumDown, fault.DataLost, fault.EtcdMember},
	"`muster help emergencies notready`":     {fault.HostUnreachable, fault.APIIsolated, fault.KubeletSilent, fault.NodeAbsent},
	"`muster help emergencies disk`":         {fault.DiskFull, fault.EtcdFull},
	"`muster help emergencies certificates`": {fault.APITLS, fault.Renewal, fault.CertificatesEnd},
	"`muster help emergencies upgrade`":      {fault.VersionSkew, fault.OtherVersion},
	"`muster help emergencies change`":       {fault.LastRun},
	"`muster help dead-host`":                {fault.NodeLost, fault.NodeOutOfService},
	"`muster help backup-and-restore`":       {fault.BackupFails},
}

// Runbook returns a line with the command that shows the runbook for a fault, or "" if there is none.
func Runbook(code fault.Code) string {
	for command, faults := range runbooks {
		if slices.Contains(faults, code) {
			return "  runbook: " + command + "\n"
		}
	}
	return ""
}
