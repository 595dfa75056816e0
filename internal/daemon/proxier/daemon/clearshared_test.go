// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"errors"
	"syscall"
	"testing"

	"github.com/muster-project/muster/internal/daemon/proxier/takeover"
)

// clearedMeanwhile is a host on which another process has deleted all chains.
type clearedMeanwhile struct{ err error }

func (clearedMeanwhile) Find(context.Context) (takeover.Remains, error) {
	return takeover.Remains{}, nil
}

func (h clearedMeanwhile) Clear(_ context.Context, r takeover.Remains, _ bool) error {
	if len(r.Chains) > 0 {
		return h.err
	}
	return nil
}

func TestChainsThatTheServiceHasDeletedAreNoError(t *testing.T) {
	found := takeover.Remains{Chains: []takeover.Chain{{Name: "KUBE-SERVICES"}}}
	for cause, want := range map[error]error{syscall.ENOENT: nil, syscall.EPERM: syscall.EPERM} {
		if err := clearShared(t.Context(), clearedMeanwhile{cause}, found); !errors.Is(err, want) {
			t.Errorf("after %v: got %v, want %v", cause, err, want)
		}
	}
}
