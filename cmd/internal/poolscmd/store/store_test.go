// SPDX-License-Identifier: Apache-2.0

package store

import (
	"errors"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pools"
	"github.com/muster-project/muster/plan/step/steptest"
)

func TestControlPlaneThatMissedARevisionCannotWrite(t *testing.T) {
	api, ctx := steptest.NewAPI(t), t.Context()
	old := Store{api, pools.RevisionID{SHA256: "old", Written: time.Now().Add(-time.Hour)}}
	current := Store{api, pools.RevisionID{SHA256: "new", Written: time.Now()}}
	if err := old.Create(ctx, pools.Records{}); err != nil {
		t.Fatal(err)
	}
	for i, try := range []struct {
		by   Store
		want error
	}{{old, nil}, {current, nil}, {old, ErrOutdated}, {current, nil}} {
		records, _ := try.by.Read(ctx)
		announced := try.by.Announce(ctx, records)
		_, updated := try.by.Update(ctx, "batch", func(*pools.Record) error { return nil })
		if !errors.Is(announced, try.want) || !errors.Is(updated, try.want) {
			t.Errorf("%d: %v, and %v; want %v", i, announced, updated, try.want)
		}
	}
}
