// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd"
)

// relay passes connections on to the server for Events that is in use. TLS is between the client and that server.
type relay struct {
	events   Events
	progress Progress
	current  atomic.Pointer[choice] // nil until a server has answered
	answered time.Time              // when the current one did for the last time
}

// choice is a server, for as long as it is in use.
type choice struct {
	address string
	ended   chan struct{}
}

// choose selects the first server that answers. The current one is kept during a restart, as it has the Events.
func (r *relay) choose(ctx context.Context) {
	current := r.current.Load()
	var problems []error
	for _, address := range r.events.Servers {
		err := r.ask(ctx, address)
		inUse := current != nil && current.address == address
		switch {
		case err == nil:
			r.answered = time.Now()
			if !inUse {
				r.current.Store(&choice{address, make(chan struct{})})
				if current != nil {
					close(current.ended)
				}
			}
			r.progress.Status("Events are stored at " + address)
			return
		case ctx.Err() != nil, inUse && time.Since(r.answered) < r.events.Timeout:
			return
		}
		problems = append(problems, fmt.Errorf("%s: %w", address, err))
	}
	r.progress.Status(fmt.Sprintf("no server for Events answers: %v", errors.Join(problems...)))
}

func (r *relay) ask(ctx context.Context, address string) error {
	s, err := connect(ctx, etcd.Config{Health: r.events.TLS}, "https://"+address)
	if err != nil {
		return err
	}
	defer s.Close()
	_, err = s.status(ctx)
	return err
}

// serve accepts connections until the context ends.
func (r *relay) serve(ctx context.Context, listener net.Listener) error {
	var connections sync.WaitGroup
	defer connections.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { listener.Close() })
	for {
		client, err := listener.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("accept a connection of the API server: %w", err)
		}
		connections.Go(func() { r.pass(ctx, client) })
	}
}

// pass copies in both directions until one side ends, or another server is chosen. Clients connect again then.
func (r *relay) pass(ctx context.Context, client net.Conn) {
	defer client.Close()
	to := r.current.Load()
	if to == nil {
		return
	}
	server, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", to.address)
	if err != nil {
		return // choose reports it
	}
	defer server.Close()
	copied := make(chan struct{}, 2)
	for _, way := range [][2]net.Conn{{server, client}, {client, server}} {
		go func() {
			_, _ = io.Copy(way[0], way[1]) // any end is that of the connection
			copied <- struct{}{}
		}()
	}
	select {
	case <-copied:
	case <-to.ended:
	case <-ctx.Done():
	}
}
