// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/backups"
)

// busyBackups is a control plane whose backup has already begun, and will fail. The next one succeeds.
type busyBackups struct {
	ended     int
	requested []int // the runs that have found a request
}

func (b *busyBackups) Run(_ context.Context, _ string, argv ...string) ([]byte, error) {
	switch argv[1] {
	case "/var/lib/muster-backup/manual-request":
		b.requested = append(b.requested, b.ended+1)
		return nil, nil
	case "is-active":
		return []byte("activating\n"), nil
	case "start":
		b.ended++
		return nil, nil
	}
	result := []string{`"problem": ""`, `"problem": "its keys were replaced"`, `"backup": {"restorable": true}`}[b.ended]
	return fmt.Appendf(nil, `{"lastRun": {"time": "2027-01-01T00:00:0%dZ", %s}}`, b.ended, result), nil
}

func TestNewBackupFollowsOneThatHasBegun(t *testing.T) {
	host := &busyBackups{}
	if made, err := backups.CreateOn(t.Context(), host, "cp-1"); err != nil || !made.Restorable {
		t.Errorf("got %+v, %v", made, err)
	}
	if !slices.Equal(host.requested, []int{1, 2}) {
		t.Errorf("runs %v find a request, want the first, so that it gives up, and the second, so that it is manual", host.requested)
	}
}
