// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"
	"errors"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/hostconn/tracker"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan"
)

// sharing is the swarm of a run.
type sharing struct {
	*swarm
	// blobs are those of the plan that are in the bundle. Hosts never serve others: Pool.Files has
	// backups, with the keys of the cluster.
	blobs map[string]shared
}

// shared is a blob that hosts serve each other.
type shared struct {
	name  string // for people
	fetch protocol.Fetch
}

// Share lets hosts serve each other the blobs of a plan until end is called, if the inventory
// allows that and Locked is set. Faults cause no error: see Transfers.
func (p *Pool) Share(ctx context.Context, run plan.Plan) (end func()) {
	if !p.Locked || !p.Inventory.SharesBundle() || p.Bundle == nil {
		return func() {}
	}
	blobs, offers := sharedBlobs(p.Bundle, run)
	s := &sharing{p.newSwarm(ctx, offers), blobs}
	p.sharing.Store(s)
	return func() {
		p.sharing.CompareAndSwap(s, nil)
		s.end()
	}
}

// sharedBlobs returns the blobs of a plan that are in the bundle, and the files in which hosts may
// have them from an earlier run.
func sharedBlobs(b *bundle.Bundle, run plan.Plan) (map[string]shared, []protocol.Offer) {
	paths := map[string]string{}
	exact := map[string]bool{}
	for _, t := range run.Tasks {
		for _, s := range t.Steps {
			f, ok := s.(step.Fetcher)
			if !ok {
				continue
			}
			for _, blob := range f.Blobs() {
				if file, ok := s.(interface{ UnpacksTo() string }); ok {
					paths[blob.Compressed] = file.UnpacksTo()
				} else {
					exact[blob.Compressed] = true // step.Staged compares the blob itself
				}
			}
		}
	}
	blobs := map[string]shared{}
	var offers []protocol.Offer
	for _, a := range b.Artifacts() {
		for _, f := range a.Files {
			one := shared{a.Name, protocol.Fetch{Blob: f.Blob, Size: f.BlobSize}}
			if path := paths[f.Blob]; path != "" && !exact[f.Blob] {
				one.fetch.Content, one.fetch.ContentSize = f.SHA256, f.Size
				offers = append(offers, protocol.Offer{Blob: f.Blob, Path: path, SHA256: f.SHA256})
			}
			if paths[f.Blob] != "" || exact[f.Blob] {
				blobs[f.Blob] = one
			}
		}
	}
	return blobs, offers
}

// deliver makes a host fetch and keep a blob, and reports whether it has it now. If not, the
// caller sends it.
func (s *sharing) deliver(ctx context.Context, c *Conn, sum string) bool {
	blob, ok := s.blobs[sum]
	if !ok {
		return false
	}
	s.survey(ctx)
	if !s.join(ctx, c) {
		return false
	}
	for ctx.Err() == nil && s.life.Err() == nil {
		t, err := s.next(ctx, c, sum)
		if err != nil || t.Kind == tracker.Direct {
			return false
		}
		if t.Kind == tracker.Held {
			return true
		}
		transfer := s.fromPeer
		if t.Kind == tracker.Seed {
			transfer = s.seed
		}
		outcome, err := transfer(ctx, c, t, blob.fetch)
		s.finish(ctx, t, blob.name, outcome, err)
		if err == nil {
			return true
		}
	}
	return false
}

// seed makes a host fetch a blob from this computer. The link may be slow, so only silence is limited.
func (s *sharing) seed(ctx context.Context, c *Conn, _ tracker.Transfer, f protocol.Fetch) (tracker.Outcome, error) {
	watched, heard, stop := watch(ctx, s.pool.timeout(answerTimeout), "call "+string(protocol.OpFetch))
	defer stop()
	defer c.hears(heard)()
	c.feeding.Add(1) // until the last bytes have arrived
	defer c.feeding.Add(-1)
	result, err := protocol.Call[protocol.Fetched](watched, c.session, protocol.Request{Op: protocol.OpFetch, Fetch: &f})
	switch {
	case err != nil:
		return tracker.ReceiverFailed, c.reason(watched, err)
	case result.Cause != "":
		return tracker.ReceiverFailed, errors.New(result.Cause)
	}
	return tracker.Done, nil
}

// fromPeer makes a host fetch a blob from another one.
func (s *sharing) fromPeer(ctx context.Context, c *Conn, t tracker.Transfer, f protocol.Fetch) (tracker.Outcome, error) {
	defer c.excuse()()
	receiver, _ := s.members[t.Host].seat.made() // deliver has waited for it
	var err error
	if f.Key, f.Token, err = s.grant(ctx, t, receiver.key); err != nil {
		return tracker.SourceFailed, err
	}
	f.Source, f.Timeout = s.members[t.Source].port(), s.pool.peerTimeout()
	const unpackRate = 10 << 20 // bytes per second at which a slow host checks content
	limit := s.pool.transferTimeout(f.Size) + time.Duration(f.ContentSize/unpackRate)*time.Second
	result, err := ask[protocol.Fetched](ctx, c, limit, protocol.Request{Op: protocol.OpFetch, Fetch: &f})
	if err != nil {
		return tracker.ReceiverFailed, err
	}
	s.pool.ledger.shared.Add(min(max(result.Bytes, 0), f.Limit()))
	switch {
	case result.Cause == "":
		return tracker.Done, nil
	case result.Local:
		return tracker.ReceiverFailed, errors.New(result.Cause)
	}
	return tracker.Failed, errors.New(result.Cause)
}
