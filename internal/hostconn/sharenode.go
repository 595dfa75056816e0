// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"
	"errors"
	"fmt"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/hostconn/tracker"
	"github.com/muster-project/muster/remote/ssh"
)

// shareNode lets hosts serve each other muster-node until end is called. It is an eighth of what a
// host gets: uploaded to each, it would be most of what this computer sends. `muster check`
// usually installs it, so that this does not depend on Locked.
func (p *Pool) shareNode(ctx context.Context) (end func()) {
	if !p.Inventory.SharesBundle() || p.Guest {
		return func() {}
	}
	var offers []protocol.Offer
	for _, file := range nodePrograms(p.Bundle) {
		offers = append(offers, protocol.Offer{Blob: file.SHA256, Path: nodePath, SHA256: file.SHA256, Plain: true})
	}
	s := p.newSwarm(ctx, offers)
	p.nodes.Store(s)
	return func() {
		p.nodes.CompareAndSwap(s, nil)
		s.end()
	}
}

// install installs muster-node on a host, from another host if that is possible, and starts it.
func (s *swarm) install(ctx context.Context, c *Conn, found node) error {
	s.survey(ctx)
	for {
		t, err := s.next(ctx, c, found.file.SHA256)
		if err != nil {
			return err
		}
		outcome := tracker.Done
		switch t.Kind {
		case tracker.Direct, tracker.Held:
			if err := c.begin(ctx, found); err != nil {
				return err
			}
			s.join(ctx, c)
			return nil
		case tracker.Peer:
			if outcome, err = s.download(ctx, c, t, found.file); err != nil {
				s.finish(ctx, t, "muster-node", outcome, err)
				continue
			}
			found.sum = found.file.SHA256
		case tracker.Seed:
		}
		// The transfer lasts until the host can serve, or others would get uploads in the meantime.
		if err = c.begin(ctx, found); err != nil || !s.join(ctx, c) {
			outcome = tracker.Cancelled
			s.drop(ctx, c.name)
		}
		s.finish(ctx, t, "muster-node", outcome, nil)
		return err
	}
}

// drop excludes a host whose muster-node has not started. If several fail, as with another operator's
// locks, the others no longer wait for their turn.
func (s *swarm) drop(ctx context.Context, name string) {
	if ctx.Err() == nil {
		s.update(func(t *tracker.Tracker) { t.Drop(name) })
	}
}

// download makes a host fetch muster-node from another one.
func (s *swarm) download(ctx context.Context, c *Conn, t tracker.Transfer, file bundle.File) (tracker.Outcome, error) {
	key, token, err := s.grant(ctx, t, nil)
	if err != nil {
		return tracker.SourceFailed, err
	}
	origin := ssh.Origin{
		URL: fmt.Sprintf("https://%s/%s", s.members[t.Source].port(), t.Blob), Key: key, Token: token,
		From: s.members[t.Host].Address, Timeout: s.pool.peerTimeout(), MinRate: protocol.MinRate,
	}
	watched, _, stop := watch(ctx, s.pool.transferTimeout(file.Size), "download of muster-node")
	defer stop()
	err = c.ssh.Download(watched, nodePath, 0o755, origin, file.Size, file.SHA256)
	var source *ssh.OriginError
	switch {
	case errors.As(err, &source):
		return tracker.Failed, err
	case err != nil:
		return tracker.ReceiverFailed, silent(watched, err)
	}
	s.pool.ledger.shared.Add(file.Size)
	return tracker.Done, nil
}
