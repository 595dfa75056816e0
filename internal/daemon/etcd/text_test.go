// SPDX-License-Identifier: Apache-2.0

package etcd_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/daemon/etcd"
)

func TestMembersAsText(t *testing.T) {
	list := etcd.MemberList{Tolerates: 0, Members: []etcd.Member{
		{Name: "cp-1", Healthy: true, Leader: true, Version: "3.6.16", DBSize: 12_345_678, DBSizeInUse: 2_000_000},
		{Name: "cp-2", Healthy: true, Learner: true, Version: "3.6.16", DBSize: 12_345_678, DBSizeInUse: 2_000_000},
		{PeerURLs: []string{"https://192.0.2.3:2380"}, Problem: "has not started yet"},
	}}
	var out strings.Builder
	if err := list.WriteTable(&out); err != nil {
		t.Fatal(err)
	}
	const want = `MEMBER                   ROLE      STATE     DATABASE   IN USE   VERSION
cp-1                     leader    healthy   12.3 MB    2.0 MB   3.6.16
cp-2                     learner   healthy   12.3 MB    2.0 MB   3.6.16
https://192.0.2.3:2380   voter     DOWN      -          -        
`
	if out.String() != want {
		t.Errorf("got\n%s, want\n%s", out.String(), want)
	}
	notes := []string{"https://192.0.2.3:2380 has not started yet", "etcd would not survive the loss of a voting member."}
	if got := list.Notes(); !slices.Equal(got, notes) {
		t.Errorf("notes: %q", got)
	}
}

func TestRemovalsAsText(t *testing.T) {
	for want, w := range map[string]etcd.WhatIf{
		"": {Member: "cp-1", Reason: "cp-1 is the only voting member"},
		"cp-1 can be removed. Without it, etcd survives the loss of 1 voting member.":  {Member: "cp-1", Allowed: true, ToleratesAfter: 1},
		"cp-1 can be removed. Without it, etcd survives the loss of 2 voting members.": {Member: "cp-1", Allowed: true, ToleratesAfter: 2},
		"cp-1 can be removed. Without it, etcd has no quorum: the API does not serve.": {Member: "cp-1", Allowed: true, ToleratesAfter: -1},
	} {
		if got := w.Note(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
