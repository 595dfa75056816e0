// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/hostconn/tracker"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// swarm directs the transfers between hosts for one run, or for one installation of
// muster-node. No host listens before the first one needs a blob.
type swarm struct {
	pool    *Pool
	life    context.Context // hosts listen and keep blobs until it ends
	end     context.CancelFunc
	offers  []protocol.Offer
	members map[string]*member // all hosts of the inventory
	asked   once[struct{}]     // see survey

	mu      sync.Mutex
	tracker *tracker.Tracker
	waiting map[int]chan tracker.Transfer // by the ID of the request
	lastID  int
	off     bool // it was logged that the tracker is off
}

// member is a host of a swarm.
type member struct {
	inventory.Host
	seat once[seat]
}

// seat is the connection over which a host takes part, and its key.
type seat struct {
	conn *Conn
	key  []byte
}

func (m *member) port() netip.AddrPort { return netip.AddrPortFrom(m.Address, templates.SharePort) }

func (p *Pool) peerTimeout() time.Duration { return cmp.Or(p.PeerTimeout, 5*time.Second) }

// transferTimeout is how long a transfer between hosts may take. A receiver gives up earlier by
// itself; this limit is for one that does not.
func (p *Pool) transferTimeout(size int64) time.Duration {
	return 4*p.peerTimeout() + time.Duration(2*size/(protocol.MinRate/1000))*time.Millisecond
}

func (p *Pool) newSwarm(ctx context.Context, offers []protocol.Offer) *swarm {
	s := &swarm{pool: p, offers: offers, members: map[string]*member{}, waiting: map[int]chan tracker.Transfer{}}
	s.life, s.end = context.WithCancel(ctx)
	places := map[string]tracker.Place{}
	for _, h := range p.Inventory.Hosts {
		s.members[h.Name] = &member{Host: h}
		places[h.Name] = tracker.Place{Region: h.Region, Zone: h.Zone, Rack: h.Rack}
	}
	s.tracker = tracker.New(places)
	return s
}

// update changes the tracker, and answers the requests that need not wait any longer.
func (s *swarm) update(change func(t *tracker.Tracker)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(s.tracker)
	for _, t := range s.tracker.Next() {
		s.waiting[t.ID] <- t
		delete(s.waiting, t.ID)
	}
	if s.tracker.Off() && !s.off {
		s.off = true
		s.pool.logf("warning: too many hosts fail to serve others, so this computer sends to each; if a firewall is the cause, open TCP port %d between them, or set `shareBundle: never`", templates.SharePort)
	}
}

func (s *swarm) isOff() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.off
}

// join makes a host take part, once, and reports whether it does over this connection.
func (s *swarm) join(ctx context.Context, c *Conn) bool {
	if s.isOff() {
		return false
	}
	m := s.members[c.name]
	seat, err := m.seat.get(ctx, func() (seat, error) {
		state, err := s.open(c, m)
		if err != nil {
			state = protocol.Sharing{Cause: err.Error()}
		}
		if state.Cause != "" && s.life.Err() == nil {
			s.pool.faultf("%s cannot serve the bundle to other hosts: %s", c.name, state.Cause)
			s.update(func(t *tracker.Tracker) { t.Drop(c.name) })
		}
		s.update(func(t *tracker.Tracker) {
			for _, o := range s.offers {
				if slices.Contains(state.Has, o.Blob) {
					t.Has(c.name, o.Blob)
				}
			}
		})
		return seat{c, state.Key}, err
	})
	return err == nil && seat.conn == c
}

// open makes a host listen until the swarm ends. It returns when the host has answered.
func (s *swarm) open(c *Conn, m *member) (protocol.Sharing, error) {
	request := protocol.Request{Op: protocol.OpShare, Ports: []protocol.Port{{Network: "tcp", At: m.port()}}, Offers: s.offers}
	answers, ended := make(chan protocol.Sharing, 1), make(chan error, 1)
	go func() {
		ended <- protocol.Stream(s.life, c.session, request, func(state protocol.Sharing) {
			select {
			case answers <- state:
			default: // only the first one counts
			}
		})
		close(answers) // an answer is received before the end, also when both have arrived
	}()
	watched, _, stop := watch(s.life, s.pool.timeout(answerTimeout), "call "+string(protocol.OpShare))
	defer stop()
	select {
	case state, ok := <-answers:
		if !ok {
			return state, cmp.Or(<-ended, errors.New("it has ended the call"))
		}
		if len(state.Key) != sha256.Size {
			return state, errors.New("it has sent no valid key")
		}
		return state, nil
	case <-watched.Done():
		return protocol.Sharing{}, context.Cause(watched)
	}
}

// surveyed is how many hosts are asked for what they have from earlier runs.
const surveyed = 16

// survey makes some connected hosts take part, once: control planes first, as they have the most
// programs. It waits only briefly; a host that answers later becomes a source then.
func (s *swarm) survey(ctx context.Context) {
	_, _ = s.asked.get(ctx, func() (struct{}, error) { // fails only with ctx, which the caller notices
		asked := map[string]bool{}
		answered := make(chan bool, surveyed)
		for _, h := range slices.Concat(s.pool.Inventory.WithRole(inventory.ControlPlane), s.pool.Inventory.Hosts) {
			if c, ok := s.pool.connected(h.Name); ok && !asked[h.Name] && len(asked) < surveyed {
				asked[h.Name] = true
				go func() { answered <- s.join(s.life, c) }()
			}
		}
		late := time.After(s.pool.peerTimeout())
		for range asked {
			select {
			case <-answered:
			case <-late:
				return struct{}{}, nil
			}
		}
		return struct{}{}, nil
	})
}

// connected returns the connection to a host's muster-node, if there is one.
func (p *Pool) connected(name string) (*Conn, bool) {
	p.mu.Lock()
	h := p.hosts[name]
	p.mu.Unlock()
	if h == nil {
		return nil, false
	}
	return h.agent.made()
}

// next waits for a host's turn to get a blob. The caller ends a transfer of the kinds Peer and Seed.
func (s *swarm) next(ctx context.Context, c *Conn, blob string) (tracker.Transfer, error) {
	want, answer := tracker.Want{Host: c.name, Blob: blob}, make(chan tracker.Transfer, 1)
	s.update(func(t *tracker.Tracker) {
		s.lastID++
		want.ID = s.lastID
		s.waiting[want.ID] = answer
		t.Add(want)
	})
	defer c.excuse()()
	select {
	case t := <-answer:
		return t, nil
	case <-ctx.Done():
		s.withdraw(want, answer)
		return tracker.Transfer{}, context.Cause(ctx)
	}
}

// excuse keeps the calls to a host from ending by its silence until stop is called: it waits for others.
func (c *Conn) excuse() (stop func()) {
	return poll.Every(c.pool.timeout(stepTimeout)/4, c.heard)
}

func (s *swarm) withdraw(want tracker.Want, answer chan tracker.Transfer) {
	s.update(func(t *tracker.Tracker) {
		if t.Withdraw(want) {
			delete(s.waiting, want.ID)
		} else if begun := <-answer; begun.Kind == tracker.Peer || begun.Kind == tracker.Seed {
			t.End(begun, tracker.Cancelled)
		}
	})
}

// grant allows the receiver of a transfer to fetch the blob. It returns the source's key and the token.
func (s *swarm) grant(ctx context.Context, t tracker.Transfer, receiverKey []byte) (key []byte, token string, err error) {
	source, err := s.members[t.Source].seat.get(ctx, func() (seat, error) { return seat{}, errors.New("it does not take part") })
	if err != nil {
		return nil, "", err
	}
	g := protocol.Grant{Blob: t.Blob, Receiver: s.members[t.Host].Address, Key: receiverKey, Token: rand.Text()}
	limit := s.pool.peerTimeout()
	if source.conn.feeding.Load() > 0 { // on a slow link the call waits behind megabytes
		limit = max(limit, answerTimeout)
	}
	_, err = ask[protocol.Ack](ctx, source.conn, limit, protocol.Request{Op: protocol.OpGrant, Grant: &g})
	return source.key, g.Token, err
}

// finish ends a transfer of what, and records its fault unless err is nil.
func (s *swarm) finish(ctx context.Context, t tracker.Transfer, what string, outcome tracker.Outcome, err error) {
	if err != nil && ctx.Err() != nil { // the receiver has ended its request, and must not get grants without limit
		outcome = tracker.ReceiverFailed
	}
	switch {
	case err == nil:
	case s.life.Err() != nil:
		outcome = tracker.Cancelled
	case outcome == tracker.ReceiverFailed:
		s.pool.faultf("%s gets %s from this computer instead of other hosts: %v", t.Host, what, err)
	default:
		s.pool.faultf("%s did not get %s from %s, and uses another source: %v", t.Host, what, t.Source, err)
	}
	s.update(func(all *tracker.Tracker) { all.End(t, outcome) })
}
