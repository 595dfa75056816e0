// SPDX-License-Identifier: Apache-2.0

package fault

import "slices"

// Severity is what a finding means for the health of a cluster.
type Severity string

// Severities of findings. Only an error makes a cluster unhealthy.
const (
	Error   Severity = "error"
	Warning Severity = "warning" // it will cause an error later
	Info    Severity = "info"
)

// Class is how a fault relates to others.
type Class int

// Classes of faults.
const (
	// Ordinary faults are errors. They can cause those of a later rank.
	Ordinary Class = iota
	// Root faults are errors that nothing in a cluster causes.
	Root
	// Suspect faults are warnings, unless they can explain an error.
	Suspect
	// Traffic faults are errors of connections from pods, whose other end may be on any host.
	Traffic
	// Aside faults are errors that are not on the way of a user's request.
	Aside
	// Harmless faults are warnings that explain nothing.
	Harmless
	// Intended faults are what a person wants, or only limit the test.
	Intended
)

var (
	roots    = []Code{QuorumLost, DataLost, HostUnreachable, NotInstalled, OtherMark, UnitFrozen, PortBlocked, DiskReadOnly, DiskFull}
	suspects = []Code{HostCheck, ConntrackFull, KeysLost, LastRun, Drift}
	traffic  = []Code{RouteUnusable, PodsApart, PodsMTU, PodAPI, ServiceStale, DNSStale, DNSHost, Wait, PodDNS}

	classes = map[Class][]Code{
		Root:     roots,
		Suspect:  suspects,
		Traffic:  traffic,
		Aside:    {WorkloadNotReady, BackupFails, VolumeBackup, VolumeLost, Renewal, CertificatesEnd, VersionSkew, NodeUnlisted, APICutOff, PoolStuck, PoolsPaused},
		Harmless: {DNSUpstream, AddonDown, ApplyFails, QuorumDown, WorkersClosed, PoolStrays, PoliciesIgnored},
		Intended: {NodeCordoned, OtherRelease, OtherVersion, PodsUntested, WorkUntested, KubeletUntested},
	}

	// order has causes before their symptoms, and among causes the remedy that loses least first.
	order = slices.Concat(roots, suspects, []Code{UnitDown, APIIsolated, EtcdMember, EtcdFull, ServiceFails, others, PodLogs}, traffic)
)

// others stands for all codes that order lacks.
const others Code = ""

// Class returns how the fault relates to others.
func (c Code) Class() Class {
	for class, codes := range classes {
		if slices.Contains(codes, c) {
			return class
		}
	}
	return Ordinary
}

// Rank is lower for a cause than for its symptoms.
func (c Code) Rank() int {
	if i := slices.Index(order, c); i >= 0 {
		return i
	}
	return slices.Index(order, others)
}

// Severity returns what the fault means if it explains no other one.
func (c Code) Severity() Severity {
	switch c.Class() {
	case Intended:
		return Info
	case Suspect, Harmless:
		return Warning
	}
	return Error
}
