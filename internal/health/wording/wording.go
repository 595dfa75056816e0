// SPDX-License-Identifier: Apache-2.0

// Package wording has the phrases that several workflows and views of a cluster share.
package wording

import (
	"fmt"
	"time"

	"github.com/muster-project/muster/plan"
)

// UTCMinute formats a time to the minute.
func UTCMinute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }

// ListLosses returns lines with a title and the first losses, or "" if there are none.
func ListLosses(title string, losses []plan.Loss) string {
	const most = 15
	if len(losses) == 0 {
		return ""
	}
	for _, l := range losses[:min(len(losses), most)] {
		title += "\n  - " + l.What
	}
	if more := len(losses) - most; more > 0 {
		title += fmt.Sprintf("\n  - and %d more", more)
	}
	return title
}

// UnlistedWarning returns what to do about a host that the inventory lacks: it runs on, and no command looks after it.
func UnlistedWarning(host string) string {
	return fmt.Sprintf("%s is part of the cluster and not in the inventory: to remove it, add it to the file again and run `muster remove %[1]s`;"+
		" if its machine is gone for good, run `muster remove --dead %[1]s`", host)
}
