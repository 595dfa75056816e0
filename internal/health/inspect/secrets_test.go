// SPDX-License-Identifier: Apache-2.0

package inspect_test

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/health/inspect"
)

func TestKeyStatusNamesWhatIsLeft(t *testing.T) {
	created := time.Date(2026, 12, 22, 1, 2, 0, 0, time.UTC)
	const key, old = "20261222-010200", "20251222-000000"
	for _, test := range []struct {
		name  string
		hosts []inspect.ControlPlaneKeys
		want  string
	}{
		{"absent", []inspect.ControlPlaneKeys{{Host: "cp-1", Keys: []string{key}, Loaded: true}, {Host: "cp-2", Error: "cannot be reached"}}, "is not known: cp-2 did not answer"},
		{"behind", []inspect.ControlPlaneKeys{{Host: "cp-1", Keys: []string{key, old}, Loaded: true}}, "run `muster secrets rotate`"},
		{"loading", []inspect.ControlPlaneKeys{{Host: "cp-1", Keys: []string{key}}}, "up to a minute"},
	} {
		s := inspect.KeyStatus{Key: key, Created: &created, ControlPlanes: test.hosts}
		if got := s.String(); !strings.Contains(got, test.want) || !strings.Contains(got, "the key of 2026-12-22 01:02 UTC") {
			t.Errorf("%s: %s", test.name, got)
		}
	}
	if got := (inspect.KeyStatus{}).String(); !strings.Contains(got, "run `muster apply`") {
		t.Errorf("without encryption: %s", got)
	}
	if got := (inspect.KeyStatus{Key: key, Created: &created, Complete: true}).String(); got != "All Secrets are encrypted in etcd with the key of 2026-12-22 01:02 UTC." {
		t.Errorf("complete: %s", got)
	}
}
