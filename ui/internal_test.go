// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/etcd"
	"github.com/muster-project/muster/plan/history"
)

func TestReadingsAge(t *testing.T) {
	now, reads := time.Now(), 0
	rs := newReadings(t.Context(), 1, func() time.Time { return now })
	proceed := make(chan error)
	w := wish{key: "k", maxAge: time.Minute, read: func(context.Context) (any, error) { reads++; return reads, <-proceed }}
	finish := func(err error) result {
		proceed <- err
		rs.wait()
		return rs.get(w)
	}
	rs.get(w)
	rs.get(w)
	if got := finish(nil); got.value != 1 || got.done != nil {
		t.Fatalf("after one read for two: %+v", got)
	}
	now = now.Add(oldTime + time.Second)
	got, s := rs.get(w), &section{}
	if s.stamp(got, now); got.value != 1 || !s.Old || !s.Reading {
		t.Errorf("while an old one is read again: %+v, %+v", got, s)
	}
	if got := finish(errors.New("down")); got.err == nil {
		t.Errorf("the value has outlived an error: %+v", got)
	}
	now = now.Add(keepTime + time.Second)
	if got := rs.get(w); !got.at.IsZero() {
		t.Errorf("it was kept: %+v", got)
	}
	finish(nil)
}

func TestHealthyIsOnlyWhatWasTested(t *testing.T) {
	for want, st := range map[string]cluster.Status{
		"healthy":       {Healthy: true, Etcd: &etcd.MemberList{}, Hosts: []cluster.Host{{Asked: true, Node: "Ready", Pod: &cluster.Pod{}}, {Asked: true, Node: "-"}}},
		"partly tested": {Healthy: true, Etcd: &etcd.MemberList{}, Hosts: []cluster.Host{{Asked: true, Node: "Ready"}}},
		"no answer":     {Hosts: []cluster.Host{{Node: "unknown"}}},
	} {
		if got := health(st); got.Text != want || (got.State == good) != (want == "healthy") {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}

func TestCriticalPath(t *testing.T) {
	task := func(id history.TaskID, begin, seconds float64, needs ...history.TaskID) history.Task {
		return history.Task{ID: id, Begin: begin, Seconds: seconds, Needs: needs}
	}
	for want, tasks := range map[string][]history.Task{
		"":                              nil,
		"b() c(b)":                      {task("c", 5, 1, "a", "b"), task("a", 0, 2), task("b", 0, 5), task("other", 0, 5.005)},
		"a() b(a) c(its turn, after b)": {task("a", 0, 1), task("b", 1, 4, "a"), task("c", 5, 4, "a")},
		"a() b(a)":                      {task("a", 0, 1), task("other", 0, 2), task("b", 7, 1, "a")},
		"b()":                           {task("b", 3, 1, "not recorded")},
		"a(b) b(a)":                     {task("a", 0, 1, "b"), task("b", 1, 1, "a")},
	} {
		var got []string
		for _, l := range criticalPath(tasks) {
			got = append(got, fmt.Sprintf("%s(%s)", l.ID, l.after))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
