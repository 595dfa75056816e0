// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/remote"
)

// queryTimeout leaves a third of the usual deadline of callers for Run.
const queryTimeout = 20 * time.Second

// Query is Run for a program that changes nothing and prints little. A connected muster-node starts it, which takes one round trip,
// and no login shell or sudo. If that cannot start it or does not answer, Run does.
func (p *Pool) Query(ctx context.Context, name string, argv ...string) ([]byte, error) {
	c, ok := p.host(name).agent.made()
	if !ok {
		return p.Run(ctx, name, argv...)
	}
	out, err := ask[protocol.Output](ctx, c, queryTimeout, protocol.Request{Op: protocol.OpQuery, Argv: argv})
	switch {
	case err != nil:
		return p.Run(ctx, name, argv...)
	case out.Code != 0:
		return out.Stdout, &remote.ExitError{Cmd: remote.Cmd{Argv: argv}.String(), Code: out.Code, Stderr: out.Stderr}
	}
	return out.Stdout, nil
}
