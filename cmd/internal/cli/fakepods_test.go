// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/health/diagnose"
)

// podReaches reaches everything, unless the port 443 of the API's Service is blocked.
func (n *fakeNode) podReaches(aims diagnose.Aims) diagnose.Reached {
	reached := diagnose.Reached{Pods: len(aims.Pods), API: true, DNS: true}
	if n.reach([]protocol.Port{{At: aims.API[0]}})[0].Cause != "" {
		reached.API, reached.Findings = false, []diagnose.Finding{*diagnose.NoAPI(aims.API[0], errors.New("no route to host"))}
	}
	return reached
}

// probe answers for a network that drops pods' addresses if the facts have DropsPods, which hosts do not report.
func (n *fakeNode) probe(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	if r.Op == protocol.OpProbe {
		var sent []uint32
		for _, p := range r.Probes {
			sent = append(sent, p.ID)
		}
		return w.Value(sent)
	}
	pods := !n.facts.DropsPods
	n.mu.Unlock()
	defer n.mu.Lock()
	for id := range uint32(30) {
		if err := w.Event(protocol.Arrival{ID: id, Pods: pods}); err != nil {
			return err
		}
	}
	<-ctx.Done()
	return nil
}
