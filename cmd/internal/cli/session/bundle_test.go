// SPDX-License-Identifier: Apache-2.0

package session

import (
	"testing"
	"time"

	"github.com/muster-project/muster/internal/bundle/build"
)

func TestEventLine(t *testing.T) {
	e := build.Event{Artifact: "runc", Version: "1.5.2", Elapsed: 1500 * time.Millisecond, Size: 9_300_000, BlobSize: 832}
	for stage, want := range map[build.Stage]string{
		build.Making:   "runc 1.5.2: building (1.5s)",
		build.Made:     "runc 1.5.2: built in 1.5s, 832 B stored, 9.3 MB unpacked",
		build.Cached:   "runc 1.5.2: from the cache, 832 B stored, 9.3 MB unpacked",
		build.Waiting:  "runc 1.5.2: waiting, another process builds it",
		build.Repaired: "runc 1.5.2: repaired, because",
	} {
		e.Stage, e.Reason = stage, ""
		if stage == build.Repaired {
			e.Reason = "because"
		}
		if got := eventLine(e); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := eventLine(build.Event{Stage: build.Waiting, Reason: "another process"}); got != "bundle: waiting, another process" {
		t.Errorf("got %q", got)
	}
}
