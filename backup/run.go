// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// LastRun is the name of the file with the latest Run in the directory of the backups.
const LastRun = "last-run.json"

// Request is the name of an empty file in the directory of the backups. The next run deletes it, and its backup is Manual.
// A run that has already begun stops repeating its attempts.
// The unit cannot find out who has started it: systemd sets TRIGGER_UNIT only since version 252.
const Request = "manual-request"

// Run is the result of `muster-etcd backup`.
type Run struct {
	Schema string    `json:"schema"`
	Host   string    `json:"host"`
	Time   time.Time `json:"time"`             // of its end, or of its latest progress while it copies
	Backup *Entry    `json:"backup,omitempty"` // nil if none could be made
	// Problem is why there is no backup, why it cannot be restored, or why older ones
	// could not be deleted.
	Problem string   `json:"problem,omitempty"`
	Copies  []Copied `json:"copies"`
}

// Copied is the result for one target.
type Copied struct {
	Target  string `json:"target"`
	Problem string `json:"problem,omitempty"`
	// Begun is set until the copy ends, and for good if the run was killed before. Problem is
	// NotFinished then.
	Begun time.Time `json:"begun,omitzero"`
	// Unreadable is that of the target's Listing.
	Unreadable []string `json:"unreadable,omitempty"`
}

// NotFinished is the Copied.Problem of a copy that has begun.
const NotFinished = "not finished"

// Snapshots is what `muster-etcd snapshots -o json` prints.
type Snapshots struct {
	Schema  string  `json:"schema"`
	Backups []Entry `json:"backups"` // on this host, the newest first
	LastRun *Run    `json:"lastRun,omitempty"`
	// Unreadable has one sentence for each file on this host that was left out.
	Unreadable []string `json:"unreadable,omitempty"`
}

// AllUnreadable returns Unreadable, and what the latest run could not read on the targets.
func (s Snapshots) AllUnreadable() []string {
	all := slices.Clone(s.Unreadable)
	if s.LastRun != nil {
		for _, c := range s.LastRun.Copies {
			for _, problem := range c.Unreadable {
				all = append(all, "target "+c.Target+": "+problem)
			}
		}
	}
	return all
}

// Metrics returns the state after a run in the text format of Prometheus. entries are the
// backups on the host.
func (r Run) Metrics(entries []Entry) string {
	var out strings.Builder
	write := func(name, help, labels string, value any) {
		if !strings.Contains(out.String(), "# TYPE "+name+" ") {
			fmt.Fprintf(&out, "# HELP %s %s\n# TYPE %[1]s gauge\n", name, help)
		}
		fmt.Fprintf(&out, "%s%s %v\n", name, labels, value)
	}
	write("muster_backup_last_run_timestamp_seconds", "Time of the latest attempt to make a backup.", "", r.Time.Unix())
	write("muster_backup_last_run_restorable", "1 if the latest attempt made a backup that was restored for a test.", "",
		number(r.Backup != nil && r.Backup.Restorable))
	write("muster_backups", "Number of backups on this host.", "", len(entries))
	for _, e := range entries {
		if e.Restorable {
			write("muster_backup_timestamp_seconds", "Time of the newest backup that was restored for a test.", "", e.Created.Unix())
			write("muster_backup_revision", "Latest revision of etcd in that backup.", "", e.Revision)
			write("muster_backup_database_bytes", "Size of the database in that backup.", "", e.Size)
			write("muster_backup_size_bytes", "Size of that backup.", "", e.Backup.Size)
			break
		}
	}
	for _, c := range r.Copies {
		write("muster_backup_copied", "1 if the target had all backups that it should have after the latest attempt.",
			fmt.Sprintf("{target=%q}", c.Target), number(c.Problem == ""))
	}
	return out.String()
}

func number(b bool) int {
	if b {
		return 1
	}
	return 0
}
