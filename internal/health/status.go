// SPDX-License-Identifier: Apache-2.0

package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/workerpool"
)

// Status is how a cluster is; it is what `muster status -o json` prints.
type Status struct {
	Schema  string `json:"schema"`
	Cluster string `json:"cluster"`
	Healthy bool   `json:"healthy"`
	Hosts   []Host `json:"hosts"`
	// Survival is nil if no member of etcd answers.
	Survival   *Survival        `json:"survival,omitempty"`
	Etcd       *etcd.MemberList `json:"etcd,omitempty"`
	APIServers []APIServer      `json:"apiServers"`
	// Backup is the newest one that can be restored, nil if there is none yet.
	Backup *query.Backup `json:"backup,omitempty"`
	// BackupRisk is why the loss of one machine would lose the recent backups; empty if it would not.
	BackupRisk string `json:"backupRisk,omitempty"`
	// ReturnsTo is the minor version before the last upgrade of Kubernetes, as long as the
	// upgrade can be undone.
	ReturnsTo string `json:"returnsTo,omitempty"`
	// Unlisted are hosts of the cluster that the inventory does not have.
	Unlisted []string `json:"unlisted,omitempty"`
	// Volumes are those that have a claim, with their backups.
	Volumes []Volume `json:"volumes,omitempty"`
	// DeletedVolumes are the local-path volumes whose claims are deleted, and whose data is still kept.
	DeletedVolumes []DeletedVolume `json:"deletedVolumes,omitempty"`
	// Workloads are those of the users. It is nil if they could not be read.
	Workloads *workload.Summary `json:"workloads,omitempty"`
	// Pools is empty if the inventory has none, or if no API server answers.
	Pools []workerpool.Status `json:"pools,omitempty"`
}

// Host is how one host is. It is well if it has no findings that count.
type Host struct {
	Name    string   `json:"name"`
	Address string   `json:"address"`
	Roles   []string `json:"roles"`
	Node    string   `json:"node"`    // Ready, NotReady, absent, unknown, or - if the host is no node
	Version string   `json:"version"` // of the kubelet
	Units   []string `json:"units"`   // those that should run and do not
	Asked   bool     `json:"asked"`   // whether the host let muster in and answered
	Shim    *Shim    `json:"shim,omitempty"`
	Pod     *Pod     `json:"pod,omitempty"` // of nodes
	// CertificateEnds is when the first of the host's certificates expires.
	CertificateEnds *time.Time `json:"certificateEnds,omitempty"`
	// Findings are what is wrong, each with its evidence and what to do.
	Findings []diagnose.Finding `json:"findings"`
	// Error is why the host, or on a control plane the API, could not be asked. Findings has it with a remedy.
	Error string `json:"error,omitempty"`
}

// Pod is what came of a pod that was started on a node.
type Pod struct {
	Starts bool `json:"starts"`
	Nodes  int  `json:"nodes"` // whose pods it reached
	Of     int  `json:"of"`    // that it tried
	API    bool `json:"api"`
	DNS    bool `json:"dns"`
}

// Shim is how a node's containers are served; it comes from the shim itself
// (docs/components.md).
type Shim struct {
	Mode           string `json:"mode"` // node or pod
	Containers     int    `json:"containers"`
	WorkerRestarts int    `json:"workerRestarts"`
}

// Only is the status of some hosts; nil means all. A host is asked together with
// the others, whose pods it should reach.
func (s Status) Only(names []string) Status {
	if names != nil {
		s.Hosts = slices.DeleteFunc(slices.Clone(s.Hosts), func(h Host) bool { return !slices.Contains(names, h.Name) })
	}
	s.Healthy = !slices.ContainsFunc(s.Hosts, func(h Host) bool { return !h.Well() })
	return s
}

// Well reports whether nothing is wrong with a host.
func (h Host) Well() bool { return len(h.problems(noFault)) == 0 }

// problems returns what is wrong with a host, one line each, without some faults.
func (h Host) problems(ignored func(fault.Code) bool) []string {
	var lines []string
	if len(h.Units) > 0 {
		lines = append(lines, fmt.Sprintf("%s: not running: %s", h.Name, strings.Join(h.Units, ", ")))
	}
	if h.Node != "Ready" && h.Node != "-" {
		lines = append(lines, fmt.Sprintf("%s: its node is %s", h.Name, h.Node))
	}
	for _, f := range h.Findings {
		if severityOf(f) == fault.Error && !ignored(f.Fault) {
			lines = append(lines, fmt.Sprintf("%s: %s", h.Name, f.Says))
		}
	}
	return lines
}

// Problems returns why the hosts are not healthy, one line each. It is empty if Healthy is set.
func (s Status) Problems() []string { return s.problems(noFault) }

func noFault(fault.Code) bool { return false }

// problems leaves out some faults.
func (s Status) problems(ignored func(fault.Code) bool) []string {
	var lines []string
	for _, h := range s.Hosts {
		lines = append(lines, h.problems(ignored)...)
	}
	return lines
}

// Bare reports whether nothing of the cluster is installed on a host.
func (h Host) Bare() bool { return h.has(fault.NotInstalled) }

func (h Host) has(code fault.Code) bool {
	return slices.ContainsFunc(h.Findings, func(f diagnose.Finding) bool { return f.Fault == code })
}

func (h *Host) found(f *diagnose.Finding) {
	if f != nil && !slices.ContainsFunc(h.Findings, func(have diagnose.Finding) bool { return have.Says == f.Says }) {
		own := *f
		own.Remedy = strings.ReplaceAll(f.Remedy, " HOST", " "+h.Name) // in commands, which can then be copied
		own.Remedy = strings.ReplaceAll(own.Remedy, "-u UNIT", "-u "+cmp.Or(f.Subject, "UNIT"))
		h.Findings = append(h.Findings, own)
	}
}

// RotationProblems returns what is wrong with the cluster and has to be corrected before the next step of
// a rotation, one line each. A certificate that expires is a reason for a rotation, and not
// against it.
func (s Status) RotationProblems() []string {
	return s.problems(func(c fault.Code) bool {
		return c == fault.CertificatesEnd || c == fault.Renewal || c == fault.BackupFails || c == fault.WorkloadNotReady || c.Class() == fault.Suspect // which count by their symptoms
	})
}
