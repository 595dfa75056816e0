// SPDX-License-Identifier: Apache-2.0

// Package peer lets a host serve blobs of the bundle to other hosts, and fetch blobs from
// them. muster directs each transfer (package pool): it sends a grant to the source, and the
// source's address and key to the receiver.
//
// A transfer is one HTTP request over TLS 1.3. Keys exist only in memory, and blobs only in
// files without a name, so nothing is left on the host however the process ends.
package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"sync"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/agent/protocol"
)

// Peer is one session's part in the transfers between hosts.
type Peer struct {
	Host    *host.Host
	Session *protocol.Session // to muster
	// Space returns the free and the total bytes of a file's file system; nil asks the kernel.
	Space func(f *os.File) (free, total int64, err error)

	mu      sync.Mutex
	current *share // nil outside of an OpShare
}

// Handle answers OpShare, OpGrant and OpFetch. A nil Peer refuses them.
func (p *Peer) Handle(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	if p == nil {
		return errEnded
	}
	if r.Op == protocol.OpShare && len(r.Ports) == 1 {
		return p.share(ctx, r.Ports[0].At, r.Offers, w)
	}
	s, err := p.running()
	switch {
	case err != nil:
		return err
	case r.Op == protocol.OpGrant && r.Grant != nil:
		if err := s.grant(*r.Grant); err != nil {
			return err
		}
		return w.Value(protocol.Ack{})
	case r.Op == protocol.OpFetch && r.Fetch != nil:
		return w.Value(p.fetch(ctx, s, *r.Fetch))
	}
	return fmt.Errorf("the call %q is incomplete", r.Op)
}

// Open opens a blob that the host has fetched or offers, as a zstd stream.
func (p *Peer) Open(blob string) (io.ReadCloser, error) {
	s, err := p.running()
	if err != nil {
		return nil, err
	}
	return s.open(blob)
}

var errEnded = errors.New("the host does not share the bundle now")

func (p *Peer) running() (*share, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current == nil {
		return nil, errEnded
	}
	return p.current, nil
}

// share serves blobs until ctx ends.
func (p *Peer) share(ctx context.Context, at netip.AddrPort, offers []protocol.Offer, w *protocol.Writer) error {
	id, err := newIdentity()
	if err != nil {
		return err
	}
	s := &share{identity: id, host: p.Host, address: at.Addr(), blobs: map[string]held{}, grants: map[netip.Addr]*grant{}}
	defer p.end(s)
	state := protocol.Sharing{Key: id.key}
	for _, o := range offers {
		if p.offer(s, o) {
			state.Has = append(state.Has, o.Blob)
		}
	}
	if err := p.begin(ctx, s, at); err != nil {
		state.Cause = err.Error()
	}
	if err := w.Event(state); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// begin makes s the current share, and listens. The former one may not have noticed yet that its
// call has ended, and has the port.
func (p *Peer) begin(ctx context.Context, s *share, at netip.AddrPort) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if p.current != nil {
		p.current.close()
	}
	p.current = s
	return s.listen(ctx, at)
}

func (p *Peer) end(s *share) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.close()
	if p.current == s {
		p.current = nil
	}
}

// offer adds an installed file to the blobs, and reports whether the host has it. A file that
// cannot be read is left to the step that installs it.
func (p *Peer) offer(s *share, o protocol.Offer) bool {
	path := p.Host.Path(o.Path)
	before, err := os.Lstat(path)
	if err != nil || !before.Mode().IsRegular() {
		return false
	}
	if sum, err := p.Host.Sum(o.Path); err != nil || sum != o.SHA256 {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	if opened, err := f.Stat(); err != nil || !os.SameFile(before, opened) {
		_ = f.Close() // it was only read
		return false
	}
	return s.keep(o.Blob, held{file: f, size: before.Size(), compress: !o.Plain, plain: o.Plain}) == nil
}

// held is a blob in an open file.
type held struct {
	file     *os.File
	size     int64
	compress bool // the file has the content, which is sent as a zstd stream
	plain    bool // see protocol.Offer
}

// share is the state of one OpShare.
type share struct {
	identity
	host    *host.Host
	address netip.Addr

	mu     sync.Mutex
	blobs  map[string]held // nil after close
	grants map[netip.Addr]*grant
	stop   func() // ends the server; nil if there is none
}

// keep takes over the file of a blob, and closes it in the end.
func (s *share) keep(blob string, h held) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.blobs == nil {
		return errors.Join(errEnded, h.file.Close())
	}
	if _, has := s.blobs[blob]; has {
		return h.file.Close()
	}
	s.blobs[blob] = h
	return nil
}

func (s *share) open(blob string) (io.ReadCloser, error) {
	s.mu.Lock()
	h, has := s.blobs[blob]
	s.mu.Unlock()
	if !has {
		return nil, fmt.Errorf("the host does not have blob %.12s", blob)
	}
	content := io.NewSectionReader(h.file, 0, h.size)
	if h.compress {
		return protocol.Compressed(content)
	}
	return io.NopCloser(content), nil
}

func (s *share) close() {
	s.mu.Lock()
	blobs, stop := s.blobs, s.stop
	s.blobs, s.grants, s.stop = nil, nil, nil
	s.mu.Unlock()
	if stop != nil {
		stop()
	}
	for _, h := range blobs {
		_ = h.file.Close() // which deletes a fetched one
	}
}
