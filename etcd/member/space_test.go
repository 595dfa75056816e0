// SPDX-License-Identifier: Apache-2.0

package member_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/muster-project/muster/etcd"
	"github.com/muster-project/muster/etcd/etcdtest"
	"github.com/muster-project/muster/etcd/member"
	"github.com/muster-project/muster/internal/poll"
)

// filled returns a member that has reached its quota by writes to a number of keys.
func filled(t *testing.T, keys int) *running {
	m := cluster(t, etcdtest.NewCA(t), "m1")[0]
	m.stopNow()
	c := m.c
	c.QuotaBytes = 4 << 20
	m = start(t, c).waitReady()
	client := m.client()
	var err error
	for i := 0; err == nil; i++ {
		_, err = client.Put(t.Context(), strconv.Itoa(i%keys), strings.Repeat("x", 64<<10))
	}
	if !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Fatal(err)
	}
	await(t, func() bool { return slices.Equal(voters(t, c, "m1").Members[0].Alarms, []string{etcd.NoSpace}) })
	return m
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
	m := filled(t, 1)
	if _, err := member.Defragment(t.Context(), m.c, false); err != nil {
		t.Fatal(err)
	}
	if _, err := m.client().Put(t.Context(), "a", "1"); err != nil {
		t.Error(err)
	}
}

func TestALargerQuotaEndsTheAlarm(t *testing.T) {
	t.Parallel()
	m := filled(t, 1<<20)
	if _, err := member.Defragment(t.Context(), m.c, false); err == nil || !strings.Contains(err.Error(), "raise `etcd.quota`") {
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
