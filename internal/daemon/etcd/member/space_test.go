// SPDX-License-Identifier: Apache-2.0

package member_test

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
	"github.com/muster-project/muster/internal/poll"
)

// small returns a member with a quota of 4 MiB.
func small(t *testing.T) *running {
	m := cluster(t, etcdtest.NewCA(t), "m1")[0]
	m.stopNow()
	c := m.c
	c.QuotaBytes = 4 << 20
	return start(t, c).waitReady()
}

// fill writes to keys until the member has reached its quota.
func fill(t *testing.T, m *running, key func() string) {
	client := m.client()
	var err error
	for err == nil {
		_, err = client.Put(t.Context(), key(), strings.Repeat("x", 64<<10))
	}
	if !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Fatal(err)
	}
	await(t, func() bool { return slices.Equal(voters(t, m.c, "m1").Members[0].Alarms, []string{etcd.NoSpace}) })
}

func await(t *testing.T, holds func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := poll.Until(ctx, func(context.Context) (bool, error) { return holds(), nil }); err != nil {
		t.Fatal(err)
	}
}

func TestDefragmentFreesADatabaseThatIsFullOfHistory(t *testing.T) {
	t.Parallel()
	m := small(t)
	fill(t, m, func() string { return "one" })
	if _, err := member.Defragment(t.Context(), m.c, false); err != nil {
		t.Fatal(err)
	}
	if _, err := m.client().Put(t.Context(), "a", "1"); err != nil {
		t.Error(err)
	}
}

func TestALargerQuotaEndsTheAlarm(t *testing.T) {
	t.Parallel()
	m := small(t)
	var err error
	for round := 0; err == nil && round < 10; round++ { // the more often etcd has committed, the more of its file is free pages
		fill(t, m, rand.Text)
		_, err = member.Defragment(t.Context(), m.c, false)
	}
	if err == nil || !strings.Contains(err.Error(), "raise `etcd.quota`") {
		t.Fatal(err)
	}
	m.stopNow()
	c := m.c
	c.QuotaBytes = 1 << 30
	client := start(t, c).waitReady().client()
	await(t, func() bool {
		_, err := client.Put(t.Context(), "a", "1")
		return err == nil
	})
}
