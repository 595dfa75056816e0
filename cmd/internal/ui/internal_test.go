// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/plan/history"
	"github.com/muster-project/muster/remote/ssh"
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
	rs.get(wish{key: "another", poll: true})
	if got := rs.get(wish{key: w.key, poll: true}); !errors.Is(got.err, errNotKept) || got.done != nil {
		t.Errorf("a poll for what was not kept: %+v", got)
	}
}

func TestReadsThatWereLeftGiveWay(t *testing.T) {
	var late atomic.Int64
	rs := newReadings(t.Context(), 1, func() time.Time { return time.Unix(1, late.Load()) })
	hangs := make(chan struct{})
	for i := range direct {
		rs.get(wish{key: fmt.Sprint(i), read: func(ctx context.Context) (any, error) {
			hangs <- struct{}{}
			<-ctx.Done()
			return "no host answers", nil
		}})
		<-hangs
	}
	late.Store(int64(2 * leftTime))
	<-rs.get(wish{key: "wanted", read: func(context.Context) (any, error) { return nil, nil }}).done
	for i := range direct {
		if got := rs.get(wish{key: fmt.Sprint(i), poll: true}); got.value != nil {
			t.Errorf("a cancelled read has the value %v", got.value)
		}
	}
}

// largeObjects is an API of which at most 20 fit into an answer.
type largeObjects struct{ all, failsAt int }

func (l largeObjects) Get(_ context.Context, path string) ([]byte, error) {
	query, _ := url.ParseQuery(path[1:])
	limit, _ := strconv.Atoi(query.Get("limit"))
	from, _ := strconv.Atoi(query.Get("continue"))
	n, next := min(limit, l.all-from), ""
	switch {
	case n > 20:
		return nil, ssh.ErrTooLong
	case from >= l.failsAt:
		return nil, errors.New("down")
	case from+n < l.all:
		next = strconv.Itoa(from + n)
	}
	return json.Marshal(map[string]any{"items": make([]int, n), "metadata": map[string]string{"continue": next}})
}

func TestListsOfLargeObjects(t *testing.T) {
	for api, want := range map[largeObjects]string{{100, 1000}: "100 []", {100, 5}: "5 [read : down]", {9999, 9999}: "Only the first"} {
		found, err := readList[int](t.Context(), api, "", nil)
		if got := fmt.Sprint(len(found.items), found.missing); err != nil || !strings.Contains(got, want) {
			t.Errorf("%v: got %s, %v; want %s", api, got, err, want)
		}
	}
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
