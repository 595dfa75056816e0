// SPDX-License-Identifier: Apache-2.0

package etcd

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// Role returns "leader", "learner" or "voter".
func (m Member) Role() string {
	switch {
	case m.Leader:
		return "leader"
	case m.Learner:
		return "learner"
	default:
		return "voter"
	}
}

// WriteTable writes a line for each member. Notes has what does not fit there.
func (l MemberList) WriteTable(out io.Writer) error {
	t := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "MEMBER\tROLE\tSTATE\tDATABASE\tIN USE\tVERSION")
	for _, m := range l.Members {
		state := "healthy"
		if !m.Healthy {
			state = "DOWN"
		} else if len(m.Alarms) > 0 {
			state = strings.Join(m.Alarms, ",")
		}
		fmt.Fprintln(t, strings.Join([]string{m.Label(), m.Role(), state, megabytes(m.DBSize), megabytes(m.DBSizeInUse), m.Version}, "\t"))
	}
	return t.Flush()
}

// megabytes is the text for a number of bytes, which is 0 where it is not known.
func megabytes(n int64) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f MB", float64(n)/1e6)
}

// Notes are sentences: what is wrong with each member, and which losses the cluster
// survives.
func (l MemberList) Notes() []string {
	var notes []string
	for _, m := range l.Members {
		if !m.Healthy {
			notes = append(notes, m.Label()+" "+m.Problem)
		} else if warning := m.Warning(); warning != "" {
			notes = append(notes, m.Label()+" "+warning+".")
		}
	}
	return append(notes, survives(l.Tolerates))
}

// Warning completes a sentence about a member that has an alarm or is NearlyFull; otherwise it is empty.
func (m Member) Warning() string {
	size := fmt.Sprintf("%s of its quota of %s", megabytes(m.DBSize), megabytes(m.DBQuota))
	switch {
	case len(m.Alarms) > 0:
		return fmt.Sprintf("has the alarm %s, so the cluster refuses writes; it uses %s", strings.Join(m.Alarms, " and "), size)
	case m.NearlyFull():
		return "uses " + size + ", at which the cluster refuses writes"
	}
	return ""
}

func survives(losses int) string {
	switch {
	case losses < 0:
		return "etcd has no quorum: the API does not serve."
	case losses == 0:
		return "etcd would not survive the loss of a voting member."
	case losses == 1:
		return "etcd survives the loss of 1 voting member."
	default:
		return fmt.Sprintf("etcd survives the loss of %d voting members.", losses)
	}
}

// Note is a sentence about a removal that is allowed, and "" for one that is not:
// Reason has why.
func (w WhatIf) Note() string {
	if !w.Allowed {
		return ""
	}
	return fmt.Sprintf("%s can be removed. Without it, %s", w.Member, survives(w.ToleratesAfter))
}
