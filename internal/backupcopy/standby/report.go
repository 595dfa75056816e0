// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// Schema is the version of the types below.
const Schema = "muster/standby/v1"

// Files in the directory of the copies.
const (
	LastRun  = "last-run.json"
	LastTest = "last-test.json"
)

// Run is the result of `muster-etcd standby fetch`.
type Run struct {
	Schema  string    `json:"schema"`
	Time    time.Time `json:"time"`              // of its end
	Fetched string    `json:"fetched,omitempty"` // name of the new copy; empty if there was no newer backup
	// Damaged is a copy that has changed on its disk and could not be replaced.
	Damaged string   `json:"damaged,omitempty"`
	Problem string   `json:"problem,omitempty"`
	Sources []Answer `json:"sources"`
}

// Answer is what came of one control plane.
type Answer struct {
	Name    string `json:"name"`
	Problem string `json:"problem,omitempty"`
	// Unreadable is that of its backup.Listing. The other backups are fetched.
	Unreadable []string `json:"unreadable,omitempty"`
}

// Test is the result of `muster-etcd standby test`: a copy was restored on this host.
type Test struct {
	Schema  string    `json:"schema"`
	Backup  string    `json:"backup"` // name of its file
	Time    time.Time `json:"time"`
	Seconds float64   `json:"seconds"` // that it took
	Problem string    `json:"problem,omitempty"`
}

// Report is what `muster-etcd standby status -o json` prints.
type Report struct {
	Schema        string         `json:"schema"`
	Backups       []backup.Entry `json:"backups"` // the newest first
	LastRun       *Run           `json:"lastRun,omitempty"`
	LastTest      *Test          `json:"lastTest,omitempty"`
	FreeBytes     int64          `json:"freeBytes"`
	MaxAgeSeconds float64        `json:"maxAgeSeconds"`
	// Unreadable has one sentence for each file on this host that was left out.
	Unreadable []string `json:"unreadable,omitempty"`
}

// Newest returns the newest copy that can be restored, or nil.
func (r Report) Newest() *backup.Entry {
	for i, e := range r.Backups {
		if e.Restorable && (r.LastRun == nil || r.LastRun.Damaged != e.Backup.Name) {
			return &r.Backups[i]
		}
	}
	return nil
}

// Problems returns why this host is not ready to continue the cluster, one sentence each.
func (r Report) Problems(now time.Time) []string {
	var all []string
	allowed := time.Duration(r.MaxAgeSeconds * float64(time.Second))
	if e := r.Newest(); e == nil {
		all = append(all, "there is no copy that can be restored")
	} else if now.Sub(e.Created) > allowed {
		all = append(all, fmt.Sprintf("the newest copy is from %s, and maxAge is %s", e.Created.UTC().Format("2006-01-02 15:04 MST"), allowed))
	}
	all = slices.Concat(all, r.FetchProblems(), r.unreadable())
	if r.LastTest != nil && r.LastTest.Problem != "" {
		all = append(all, fmt.Sprintf("%s could not be restored for a test: %s", r.LastTest.Backup, r.LastTest.Problem))
	}
	return all
}

// unreadable returns the files that were left out, here and at the first site: one of them may be
// the newest backup.
func (r Report) unreadable() []string {
	all := slices.Clone(r.Unreadable)
	if r.LastRun != nil {
		for _, s := range r.LastRun.Sources {
			for _, problem := range s.Unreadable {
				all = append(all, s.Name+": "+problem)
			}
		}
	}
	return all
}

// FetchProblems returns why this host may not be able to fetch the next backup, one sentence
// each.
func (r Report) FetchProblems() []string {
	var all []string
	if r.LastRun == nil {
		all = append(all, "no backup was fetched yet")
	} else {
		if r.LastRun.Problem != "" {
			all = append(all, "the latest run: "+r.LastRun.Problem)
		}
		for _, s := range r.LastRun.Sources {
			if s.Problem != "" {
				all = append(all, s.Name+": "+s.Problem)
			}
		}
	}
	need := int64(Reserve)
	if e := r.Newest(); e != nil {
		need += e.Backup.Size
	}
	if r.FreeBytes < need {
		all = append(all, fmt.Sprintf("%s are free, and the cluster with its next backup needs %s", atomicfile.Size(r.FreeBytes), atomicfile.Size(need)))
	}
	return all
}

// Metrics returns the report in the text format of Prometheus.
func (r Report) Metrics() string {
	var newest, tested, run, worked int64
	if e := r.Newest(); e != nil {
		newest = e.Created.Unix()
	}
	if r.LastTest != nil && r.LastTest.Problem == "" {
		tested = r.LastTest.Time.Unix()
	}
	if r.LastRun != nil {
		run = r.LastRun.Time.Unix()
		if r.LastRun.Problem == "" {
			worked = 1
		}
	}
	var out strings.Builder
	for _, m := range []struct {
		name, help string
		value      int64
	}{
		{"muster_standby_backup_timestamp_seconds", "Time of the newest copy that can be restored; 0 without one.", newest},
		{"muster_standby_max_age_seconds", "How old that copy may become.", int64(r.MaxAgeSeconds)},
		{"muster_standby_last_run_timestamp_seconds", "Time of the latest attempt to fetch a backup.", run},
		{"muster_standby_last_run_succeeded", "1 if it found no problem.", worked},
		{"muster_standby_test_timestamp_seconds", "Time of the latest test that restored a copy on this host; 0 without one.", tested},
		{"muster_standby_free_bytes", "Free space for copies and for the cluster.", r.FreeBytes},
	} {
		fmt.Fprintf(&out, "# HELP %s %s\n# TYPE %[1]s gauge\n%[1]s %[3]d\n", m.name, m.help, m.value)
	}
	return out.String()
}
