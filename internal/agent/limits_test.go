// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/records"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/plan/history"
)

// appendEnds adds the ends of steps to the journal, one second apart.
func (h *testHost) appendEnds(steps ...step.Step) {
	h.T.Helper()
	var text strings.Builder
	for i, s := range steps {
		if err := json.NewEncoder(&text).Encode(agent.Entry{Time: time.Unix(int64(i), 0).UTC(), Ref: step.RefOf(s)}); err != nil {
			h.T.Fatal(err)
		}
	}
	h.Write(journalFile, 0o600, h.Read(journalFile)+text.String())
}

func TestJournalOfTenYears(t *testing.T) {
	h := newHost(t)
	h.Write("/etc/app.conf", 0o640, "before muster")
	tree := h.Tree()
	h.mustApply(conf("a"), step.File{Path: "/etc/other.conf", Mode: 0o644})
	states := befores(h)

	read := step.List{conf(""), step.Module{Name: "br_netfilter"}, step.Firewall{}, step.PolicyModule{}, hoststep.NoSwap{}}
	ends := slices.Concat(read, read)
	for i := range 10 * 365 * 20 / 2 {
		ends = append(ends, step.Object{Path: "/api/v1/nodes", Name: fmt.Sprintf("worker-%05d", i)}, step.File{Path: fmt.Sprintf("/etc/muster/hosts/worker-%05d", i)})
	}
	installed := h.Read(journalFile)
	h.appendEnds(ends...)
	h.Write(journalFile, 0o600, h.Read(journalFile)+`{"Time":`) // as after a crash
	h.mustApplyInNewSession(step.File{Path: "/etc/other.conf", Mode: 0o600})

	if size := len(h.Read(journalFile)); size > 128<<10 {
		t.Fatalf("the journal has %d bytes", size)
	}
	if got := befores(h); !reflect.DeepEqual(got, states) {
		t.Errorf("former states: got %+v, want %+v", got, states)
	}
	entries, err := agent.ReadJournal(h.Host)
	if err != nil {
		t.Fatal(err)
	}
	for i, s := range read {
		last := agent.Entry{Time: time.Unix(int64(len(read)+i), 0).UTC(), Ref: step.RefOf(s)}
		if !slices.Contains(entries, last) {
			t.Errorf("the last end of %q is deleted", s)
		}
	}
	if last := entries[len(entries)-1]; last.Key != "/etc/other.conf" {
		t.Errorf("the last entry is %+v", last)
	}

	h.Write(journalFile, 0o600, installed) // the host has no firewall, module or swap to restore
	h.appendEnds(ends[2*len(read) : 20_000]...)
	h.mustApplyInNewSession(conf("b"))
	h.reset()
	if after := h.Tree(); after != tree {
		t.Errorf("after a reset: got\n%s\nwant\n%s", after, tree)
	}
}

func (h *testHost) mustApplyInNewSession(s step.Step) {
	h.T.Helper()
	h.open()
	h.mustApply(s)
}

func TestRecordOfFiveThousandHosts(t *testing.T) {
	const hosts, tasksOfHost, limit = 5000, 6, 4<<20 + 1<<10
	h := newHost(t)
	run := newRun()
	var recorder records.Recorder
	for i := range hosts * tasksOfHost {
		task, err := recorder.Begin(h.Host, run, history.Task{ID: history.TaskID(fmt.Sprintf("cp-1/kubelet/label-worker-%05d.rack-07", i))}, nil)
		if err != nil {
			t.Fatal(err)
		}
		task.End("")
	}
	h.mustApply(conf("a")) // a host without a journal keeps no records
	run.Outcome = history.Succeeded
	if err := recorder.End(h.Host, run, true); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(h.Host.Path(records.Dir + "/000001_" + run.ID))
	if err != nil {
		t.Fatal(err)
	}
	runs, err := records.Read(h.Host, run.ID, limit)
	if err != nil {
		t.Fatal(err)
	}
	if info.Size() > limit || !runs[0].Shortened || runs[0].Outcome != history.Succeeded {
		t.Errorf("%d bytes, shortened: %t, outcome: %s", info.Size(), runs[0].Shortened, runs[0].Outcome)
	}
}
