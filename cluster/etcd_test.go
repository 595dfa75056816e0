// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/remote"
)

// database is hosts with muster-etcd. One hangs, others refuse connections.
type database struct {
	hangs   string
	refuses []string
	changed []string // hosts on which a command other than members ran
}

func (d *database) Run(ctx context.Context, host string, argv ...string) ([]byte, error) {
	command := strings.Join(argv[1:], " ")
	if host == d.hangs {
		<-ctx.Done()
		return nil, context.Cause(ctx)
	}
	if slices.Contains(d.refuses, host) {
		return nil, errors.New("connection refused")
	}
	if command == "members -o json" {
		return []byte(`{"members": [{"name": "cp-1", "healthy": true}], "tolerates": 1}`), nil
	}
	d.changed = append(d.changed, host)
	switch command {
	case "what-if remove cp-1 -o json":
		return []byte(`{"member": "cp-1", "reason": "start cp-3 first"}`), &remote.ExitError{Cmd: "muster-etcd", Code: 4}
	case "defrag -o json", "defrag --force -o json":
		return []byte(`{"done": ["defragmented cp-2"]}`), &remote.ExitError{Cmd: "muster-etcd", Code: 1, Stderr: "cp-1 does not answer"}
	}
	return nil, &remote.ExitError{Cmd: "muster-etcd", Code: 1, Stderr: "cp-9 is not a member of this cluster"}
}

// A host that hangs or is down delays an answer only for a short time.
func TestEtcdAsksWhoAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		database database
		within   time.Duration
		fails    bool
	}{
		"all answer":     {},
		"one is down":    {database: database{refuses: []string{"cp-1"}}},
		"one hangs":      {database: database{hangs: "cp-1"}, within: 3 * time.Second},
		"one answers":    {database: database{hangs: "cp-1", refuses: []string{"cp-2"}}, within: 3 * time.Second},
		"none answers":   {database: database{refuses: []string{"cp-1", "cp-2", "cp-3"}}, fails: true},
		"none, in time ": {database: database{hangs: "cp-1", refuses: []string{"cp-2", "cp-3"}}, within: time.Minute, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begun := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				list, err := cluster.Etcd{Runner: &c.database, Hosts: []string{"cp-1", "cp-2", "cp-3"}}.Members(ctx)
				if c.fails != (err != nil) || !c.fails && len(list.Members) != 1 || time.Since(begun) != c.within {
					t.Errorf("%+v after %s: %v", list, time.Since(begun), err)
				}
			})
		})
	}
	if _, err := (cluster.Etcd{Runner: &database{}}).Members(t.Context()); err == nil {
		t.Error("without hosts there is an answer")
	}
}

// singleMember is a muster-etcd that lists no state. Its value is what `health` prints.
type singleMember string

func (health singleMember) Run(_ context.Context, _ string, argv ...string) ([]byte, error) {
	if argv[1] == "members" {
		return []byte(`{"members": [{"id": "a1", "name": "cp-1"}]}`), nil
	}
	if !strings.Contains(string(health), `"healthy": true`) {
		return []byte(health), &remote.ExitError{Cmd: "muster-etcd", Code: 3}
	}
	return []byte(health), nil
}

func TestEtcdAsksFormerProgramForHealth(t *testing.T) {
	members := func(health singleMember) (etcd.MemberList, error) {
		return cluster.Etcd{Runner: health, Hosts: []string{"cp-1"}}.Members(t.Context())
	}
	for health, want := range map[singleMember]etcd.Member{
		`{"member": "cp-1", "healthy": true, "leaderID": "a1", "version": "3.6.16"}`: {ID: "a1", Name: "cp-1", Healthy: true, Leader: true, Version: "3.6.16"},
		`{"member": "cp-1", "problem": "no leader"}`:                                 {ID: "a1", Name: "cp-1", Problem: "no leader"},
	} {
		if list, err := members(health); err != nil || !reflect.DeepEqual(list.Members, []etcd.Member{want}) {
			t.Errorf("%s: got %+v, %v", health, list, err)
		}
	}
	if list, err := members(""); err == nil {
		t.Errorf("without a report: got %+v", list)
	}
}

// A refusal is an answer, and what was done is reported beside an error.
func TestEtcdCommands(t *testing.T) {
	d := &database{refuses: []string{"cp-1"}}
	e := cluster.Etcd{Runner: d, Hosts: []string{"cp-1", "cp-2", "cp-3"}}
	if w, err := e.WhatIfRemoved(t.Context(), "cp-1"); err != nil || w.Allowed || w.Reason != "start cp-3 first" {
		t.Errorf("a refusal: %+v, %v", w, err)
	}
	if _, err := e.WhatIfRemoved(t.Context(), "cp-9"); err == nil || !strings.Contains(err.Error(), "cp-9 is not a member") {
		t.Errorf("an unknown member: %v", err)
	}
	if done, err := e.Defragment(t.Context(), true); err == nil || len(done.Done) != 1 {
		t.Errorf("half of a defragmentation: %+v, %v", done, err)
	}
	if !slices.Equal(d.changed, []string{"cp-2", "cp-2", "cp-2"}) {
		t.Errorf("commands ran on %v", d.changed)
	}
}
