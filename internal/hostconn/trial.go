// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/remote"
)

// SetTrial stores on a host that it has a change which has not passed the gate. nil confirms the change.
func (p *Pool) SetTrial(ctx context.Context, name string, t *protocol.Trial) error {
	c, err := p.Host(ctx, name)
	if err == nil {
		_, err = ask[protocol.Ack](ctx, c, answerTimeout, protocol.Request{Op: protocol.OpTrial, Trial: t})
	}
	return err
}

// TakeBack undoes a run on one host. The result has no targets if that is not possible, and the reason.
func (p *Pool) TakeBack(ctx context.Context, name string, t protocol.Trial) (step.Undoable, error) {
	c, err := p.Host(ctx, name)
	if err != nil {
		return step.Undoable{}, err
	}
	return ask[step.Undoable](ctx, c, stepTimeout, protocol.Request{Op: protocol.OpTakeBack, Trial: &t})
}

// TryLogin logs in to a host once more and becomes root. An open connection outlives many changes that prevent this.
func (p *Pool) TryLogin(ctx context.Context, name string) error {
	link, err := p.login(ctx, name)
	if err != nil {
		return err
	}
	defer link.Close()
	_, err = link.Run(ctx, remote.Cmd{Argv: []string{"test", "-e", "/"}})
	return err
}

// Decide returns the trial that an interrupted run has left on a host, which first undoes a pending one.
func (p *Pool) Decide(ctx context.Context, name string) (protocol.Trial, error) {
	c, err := p.Host(ctx, name)
	if err != nil {
		return protocol.Trial{}, err
	}
	return ask[protocol.Trial](ctx, c, stepTimeout, protocol.Request{Op: protocol.OpDecide})
}
