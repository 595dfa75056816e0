// SPDX-License-Identifier: Apache-2.0

package member_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
)

// storage checks the format of all members' data.
func storage(t *testing.T, c etcd.Config, minor string, downgrading bool) {
	t.Helper()
	list, err := member.Members(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list.Members {
		if m.StorageVersion != minor+".0" || m.Downgrading != downgrading {
			t.Errorf("want data of %s, downgrading: %t; got %+v", minor, downgrading, m)
		}
	}
}

func TestADowngradeIsPreparedAndCancelled(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	all := cluster(t, etcdtest.NewCA(t), "m1", "m2", "m3")
	c, before := all[0].c, etcd.MinorBefore(member.Version())
	current := member.Version()[:strings.LastIndexByte(member.Version(), '.')]
	if done, err := member.CompleteUpgrade(ctx, c); err != nil || len(done) > 0 {
		t.Fatalf("in a new cluster: %q, %v", done, err)
	}
	if _, err := member.PrepareDowngrade(ctx, c, etcd.MinorBefore(before)); !errors.As(err, new(membership.Refusal)) {
		t.Errorf("by two minor versions: %v", err)
	}

	all[2].stopNow()
	if _, err := member.PrepareDowngrade(ctx, all[2].c, before); !errors.As(err, new(membership.Refusal)) {
		t.Errorf("of a member that does not run: %v", err)
	}
	short, stop := context.WithTimeout(ctx, 10*time.Second)
	defer stop()
	if done, err := member.PrepareDowngrade(short, c, before); len(done) > 0 || err == nil || !strings.Contains(err.Error(), "needs all members, and m3") {
		t.Errorf("without one member: %q, %v", done, err)
	}
	all[2] = start(t, all[2].c).waitReady()

	for _, want := range [][]string{{"enabled the downgrade to " + before}, nil} {
		if done, err := member.PrepareDowngrade(ctx, c, before); err != nil || !slices.Equal(done, want) {
			t.Fatalf("got %q, %v; want %q", done, err, want)
		}
		storage(t, c, before, true)
	}
	all[2].stopNow()
	if _, err := member.PrepareDowngrade(ctx, all[2].c, before); err != nil {
		t.Errorf("of a member that has stopped after it converted its data: %v", err)
	}
	start(t, all[2].c).waitReady()
	if done, err := member.CompleteUpgrade(ctx, c); err != nil || len(done) != 1 {
		t.Fatalf("cancel: %q, %v", done, err)
	}
	storage(t, c, current, false)
}
