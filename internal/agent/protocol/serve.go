// SPDX-License-Identifier: Apache-2.0

package protocol

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/yamux"
)

// Handler answers calls.
type Handler interface {
	// Handle answers one call through w. The context ends when the caller ends the call, or
	// with the session. A returned error is sent to the caller.
	Handle(ctx context.Context, r Request, w *Writer) error
}

// Writer sends the answer of one call: one Value, or many Events, or Bytes.
type Writer struct {
	enc    *json.Encoder
	stream io.Writer
	mu     sync.Mutex
	sent   bool
	filter func(any) (any, error)
}

// Filter passes each value through f before it is sent; after an error it is not sent. It is for a
// Handler that wraps another one.
func (w *Writer) Filter(f func(v any) (any, error)) { w.filter = f }

// Value sends the one answer of a call.
func (w *Writer) Value(v any) error { return w.send(v, false) }

// Event sends one of many answers.
func (w *Writer) Event(v any) error { return w.send(v, true) }

func (w *Writer) send(v any, more bool) (err error) {
	if w.filter != nil {
		if v, err = w.filter(v); err != nil {
			return err
		}
	}
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode answer: %w", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sent = w.sent || !more
	return w.enc.Encode(envelope{Value: data, More: more})
}

// Serve answers calls with h until the session ends, then waits for the calls
// in flight, whose contexts it has cancelled.
func (s *Session) Serve(ctx context.Context, h Handler) {
	ctx, cancel := context.WithCancel(ctx)
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()
	stop := context.AfterFunc(ctx, func() { s.mux.Close() })
	defer stop()
	s.watch()
	room := make(chan struct{}, maxCalls)
	for {
		stream, err := s.mux.AcceptStream()
		if err != nil {
			return
		}
		select {
		case room <- struct{}{}:
			calls.Go(func() {
				defer func() { <-room }()
				s.answer(ctx, stream, h)
			})
		default:
			refuse(stream, fmt.Sprintf("more than %d calls at once", maxCalls))
			stream.Close()
		}
	}
}

func refuse(stream *yamux.Stream, why string) {
	_ = json.NewEncoder(stream).Encode(envelope{Error: why}) // fails if the caller has ended the call
}

func (s *Session) answer(ctx context.Context, stream *yamux.Stream, h Handler) {
	defer stream.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var r Request
	dec := json.NewDecoder(&bounded{Reader: stream, left: s.maxRequest, limit: s.maxRequest})
	if err := dec.Decode(&r); err != nil {
		refuse(stream, fmt.Sprintf("read the request: %v", err))
		var long *TooLongError
		if errors.As(err, &long) {
			_, _ = io.Copy(io.Discard, stream) // the caller reads the answer after it has sent the request
		}
		return
	}
	w := &Writer{enc: json.NewEncoder(stream), stream: stream}
	// After its request the caller sends only a newline, so this read ends when the caller
	// ends the call.
	go func() {
		_, _ = io.Copy(io.Discard, stream)
		cancel()
	}()
	err := h.Handle(ctx, r, w)
	switch {
	case err != nil && !w.sent:
		_ = w.enc.Encode(envelope{Error: err.Error()})
	case !w.sent:
		_ = w.enc.Encode(envelope{})
	}
}
