// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/testutil/sshtest"
)

// A host that gets muster-node has answered.
func TestInstalling(t *testing.T) {
	f := newFleet(t)
	m := f.machines["w-1"]
	m.nodeSum = ""
	var looking, uploading []string
	m.asked = func(c sshtest.Call) {
		switch {
		case strings.Contains(c.Line, "muster-sum"):
			looking = f.Installing()
		case strings.Contains(c.Line, "muster-upload"):
			uploading = f.Installing()
		}
	}
	_ = f.Connect(t.Context(), []string{"cp-1", "w-1"}) // the machine takes no files
	if after := f.Installing(); len(looking) > 0 || !slices.Equal(uploading, []string{"w-1"}) || len(after) > 0 {
		t.Errorf("before the upload %v, during it %v, after it %v", looking, uploading, after)
	}
}
