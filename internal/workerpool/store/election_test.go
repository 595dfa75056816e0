// SPDX-License-Identifier: Apache-2.0

package store

import (
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step/steptest"
)

func TestOneCandidateLeadsWhateverTheClocks(t *testing.T) {
	s := Store{API: steptest.NewAPI(t)}
	a, b := new(s.Election("a")), new(s.Election("b"))
	clocks := map[*kube.Election]time.Time{a: time.Now(), b: time.Now().Add(time.Hour)}
	for _, try := range []struct {
		by     *kube.Election
		second time.Duration
		leads  bool
	}{{a, 0, true}, {b, 1, false}, {a, 20, true}, {b, 40, false}, {b, 69, false}, {b, 70, true}, {a, 71, false}} {
		if leads, err := try.by.Try(t.Context(), clocks[try.by].Add(try.second*time.Second)); leads != try.leads || err != nil {
			t.Fatalf("%s at second %d: %t, %v", try.by.Name, try.second, leads, err)
		}
	}
}
