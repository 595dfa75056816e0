// SPDX-License-Identifier: Apache-2.0

package store

import (
	"errors"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/internal/workerpool"
)

func TestControlPlaneThatMissedARevisionCannotWrite(t *testing.T) {
	api, ctx := steptest.NewAPI(t), t.Context()
	old := Store{api, workerpool.RevisionID{SHA256: "old", Written: time.Now().Add(-time.Hour)}}
	current := Store{api, workerpool.RevisionID{SHA256: "new", Written: time.Now()}}
	if err := old.Create(ctx, workerpool.Records{}); err != nil {
		t.Fatal(err)
	}
	for i, try := range []struct {
		by   Store
		want error
	}{{old, nil}, {current, nil}, {old, ErrOutdated}, {current, nil}} {
		records, _ := try.by.Read(ctx)
		announced := try.by.Announce(ctx, records)
		_, updated := try.by.Update(ctx, "batch", func(*workerpool.Record) error { return nil })
		if !errors.Is(announced, try.want) || !errors.Is(updated, try.want) {
			t.Errorf("%d: %v, and %v; want %v", i, announced, updated, try.want)
		}
	}
}
