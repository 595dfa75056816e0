// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"errors"
	"testing"

	"github.com/muster-project/muster/internal/agent/host"

	"github.com/muster-project/muster/internal/step"
)

// waitingFile is a file whose step reports two pods that it waits for.
type waitingFile struct{ step.File }

func (p waitingFile) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	for _, waitsFor := range []string{"shop/cart-1 is ending", "shop/cart-2 is ending"} {
		report(waitsFor)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return p.Do(ctx, h)
}

// A step that waits for others reports what for, between its start and its end.
func TestApplyReportsWaiting(t *testing.T) {
	h := newHost(t)
	if err := h.agent.Apply(t.Context(), step.List{waitingFile{wrong}}, false, h.emit); err != nil {
		t.Fatal(err)
	}
	want := "0 started file /etc/wrong\n0 waiting file /etc/wrong\n0 waiting file /etc/wrong\n0 changed file /etc/wrong"
	if got := states(h.events); got != want || h.events[2].Cause != "shop/cart-2 is ending" {
		t.Errorf("got %+v", h.events)
	}
}

// A step ends when the connection to the operator does.
func TestApplyDisconnected(t *testing.T) {
	h := newHost(t)
	gone := errors.New("the connection is closed")
	err := h.agent.Apply(t.Context(), step.List{waitingFile{wrong}}, false, func(e any) error {
		if e.(step.Event).State == step.Started {
			return nil
		}
		return gone
	})
	if !errors.Is(err, gone) || h.Exists(wrong.Path) {
		t.Errorf("got %v", err)
	}
}
