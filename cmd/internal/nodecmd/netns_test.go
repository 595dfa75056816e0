// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"io"
	"strings"
	"testing"
)

func TestNetnsRefusals(t *testing.T) {
	for want, args := range map[string][]string{
		"usage: muster-node netns UID [PROGRAM ARGUMENTS...]":          {"netns"},
		"no process of the pod with UID no-such-pod runs on this host": {"netns", "no-such-pod", "true"},
	} {
		if err := run(t.Context(), args, strings.NewReader(""), io.Discard); err == nil || err.Error() != want {
			t.Errorf("%v: got %v, want %q", args, err, want)
		}
	}
}
