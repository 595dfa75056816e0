// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"context"
	"log/slog"
	"time"

	"github.com/muster-project/muster/internal/poll"
)

// Handover removes what kube-proxy left, once the successor handles the Services.
type Handover struct {
	System interface {
		Find(context.Context) (Remains, error)
		Clear(ctx context.Context, r Remains, now bool) error
	}
	Log     *slog.Logger
	Every   time.Duration // interval of attempts while something is left; 0 is 5 seconds
	Cap     time.Duration // maximum time for open connections to end; 0 is 15 minutes
	Keep    bool          // keep an empty kube-ipvs0
	Cleared func()        // called when something was removed; may be nil
}

// Run works until nothing is left or ctx ends. Start it when the successor
// handles the Services. Errors are logged, and the removal is tried again.
func (h *Handover) Run(ctx context.Context) {
	if h.Every == 0 {
		h.Every = 5 * time.Second
	}
	if h.Cap == 0 {
		h.Cap = 15 * time.Minute
	}
	begin := time.Now()
	var last *Remains
	for {
		r, err := h.System.Find(ctx)
		if err == nil {
			h.log(r, last)
			if r.Nothing(h.Keep) {
				return
			}
			err = h.System.Clear(ctx, r, time.Since(begin) > h.Cap)
			if err == nil && h.Cleared != nil && (last == nil || r.String() != last.String()) {
				h.Cleared()
			}
			last = &r
		}
		if err != nil && ctx.Err() == nil {
			h.Log.Error("what kube-proxy left is not cleared yet; trying again", "in", h.Every, "error", err)
		}
		if !poll.Sleep(ctx, h.Every) {
			return
		}
	}
}

// log logs what has changed since the last attempt.
func (h *Handover) log(r Remains, last *Remains) {
	switch {
	case last == nil && r.Nothing(h.Keep):
		// There was no kube-proxy on this host, which is the usual case.
	case last == nil:
		h.Log.Info("clearing what kube-proxy left", "mode", r.Mode(), "found", r.String())
	case r.Nothing(h.Keep):
		h.Log.Info("nothing of kube-proxy is left")
	case last.rules() == 0 && r.rules() > 0:
		h.Log.Warn("kube-proxy's rules are back: does it still run? Stop it, as two proxies on one node undo each other's work", "found", r.String())
	case r.String() != last.String():
		h.Log.Info("waiting for connections that kube-proxy began", "left", r.String())
	}
	if last != nil {
		return
	}
	for chain, why := range r.Needed {
		h.Log.Warn("a chain of kube-proxy is kept", "chain", chain, "why", why)
	}
	for _, what := range r.Unseen {
		h.Log.Warn("some of kube-proxy's rules cannot be removed by this process", "what", what)
	}
}
