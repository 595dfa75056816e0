// SPDX-License-Identifier: Apache-2.0

package protocol_test

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/step"

	"github.com/muster-project/muster/internal/agent/protocol"
)

// A host that sends more than it has reason to is refused, and can go on.
func TestLongRequest(t *testing.T) {
	_, node, _ := pair(t, ops(protocol.OpAuthority, echo), none())
	within(t, "the refusal", func() {
		long := protocol.Request{Op: protocol.OpAuthority, Data: make([]byte, 2*protocol.MaxHostRequest)}
		if _, err := protocol.Call[protocol.Data](t.Context(), node, long); err == nil || !strings.Contains(err.Error(), "read the request: longer than the limit of 1 MiB") {
			t.Errorf("got %v", err)
		}
	})
	got, err := protocol.Call[protocol.Data](t.Context(), node, protocol.Request{Op: protocol.OpAuthority, Name: "etcd"})
	if err != nil || string(got.Data) != "etcd" {
		t.Errorf("the next call: %q, %v", got.Data, err)
	}
}

// A host whose answers have no end does not fill the operator's memory.
func TestEndlessAnswers(t *testing.T) {
	muster, _, _ := pair(t, none(), ops(protocol.OpSnapshot, func(_ context.Context, _ protocol.Request, w *protocol.Writer) error {
		for {
			if err := w.Event(step.Event{Text: strings.Repeat("x", 8<<20)}); err != nil {
				return err
			}
		}
	}))
	within(t, "the end of the call", func() {
		err := protocol.Stream(t.Context(), muster, protocol.Request{Op: protocol.OpSnapshot}, func(step.Event) {})
		var long *protocol.TooLongError
		if !errors.As(err, &long) {
			t.Errorf("got %v", err)
		}
	})
}

func TestEndlessBytes(t *testing.T) {
	muster, _, _ := pair(t, none(), ops(protocol.OpGet, func(_ context.Context, _ protocol.Request, w *protocol.Writer) error {
		return w.Bytes(rand.Reader)
	}))
	within(t, "the end of the call", func() {
		_, err := protocol.ReadAll(t.Context(), muster, protocol.Request{Op: protocol.OpGet})
		if _, long := errors.AsType[*protocol.TooLongError](err); !long {
			t.Errorf("got %v", err)
		}
	})
}

// Steps hold whole files: muster may send more.
func TestLongSteps(t *testing.T) {
	muster, _, _ := pair(t, none(), ops(protocol.OpAuthority, echo))
	long := protocol.Request{Op: protocol.OpAuthority, Name: "etcd", Data: make([]byte, 2*protocol.MaxHostRequest)}
	if _, err := protocol.Call[protocol.Data](t.Context(), muster, long); err != nil {
		t.Error(err)
	}
}

func TestManyCalls(t *testing.T) {
	var began sync.WaitGroup
	began.Add(protocol.MaxCalls)
	leave := make(chan struct{})
	_, node, _ := pair(t, ops(protocol.OpAuthority, func(_ context.Context, _ protocol.Request, w *protocol.Writer) error {
		began.Done()
		<-leave
		return w.Value(protocol.Data{})
	}), none())
	call := func() error {
		_, err := protocol.Call[protocol.Data](t.Context(), node, protocol.Request{Op: protocol.OpAuthority})
		return err
	}
	var all sync.WaitGroup
	for range protocol.MaxCalls {
		all.Go(func() {
			if err := call(); err != nil {
				t.Error(err)
			}
		})
	}
	within(t, "the calls to begin", began.Wait)
	if err := call(); err == nil || !strings.Contains(err.Error(), "calls at once") {
		t.Errorf("one more: %v", err)
	}
	close(leave)
	within(t, "the calls to end", all.Wait)
}

// The other side is gone and the connection does not say so, as when a computer
// is shut that had an SSH session: the session ends, and so do its calls.
func TestLostOtherSide(t *testing.T) {
	a, b := net.Pipe()
	t.Cleanup(func() { a.Close(); b.Close() })
	go func() { // takes everything and answers nothing
		buf := make([]byte, 1<<10)
		for {
			if _, err := b.Read(buf); err != nil {
				return
			}
		}
	}()
	s, err := protocol.Server(a)
	if err != nil {
		t.Fatal(err)
	}
	s.Hurry(10*time.Millisecond, 50*time.Millisecond)
	called := make(chan error, 1)
	go func() {
		_, err := protocol.Call[protocol.Ack](t.Context(), s, protocol.Request{Op: protocol.OpBlob})
		called <- err
	}()
	within(t, "the session to end", func() { s.Serve(t.Context(), none()) })
	within(t, "the call to end", func() {
		var silent *protocol.SilentError
		if err := <-called; !errors.As(err, &silent) {
			t.Errorf("got %v", err)
		}
	})
}

// A side that only listens is alive.
func TestQuietOtherSide(t *testing.T) {
	a, b := net.Pipe()
	muster, err := protocol.Client(a)
	if err != nil {
		t.Fatal(err)
	}
	node, err := protocol.Server(b)
	if err != nil {
		t.Fatal(err)
	}
	node.Hurry(10*time.Millisecond, time.Minute)
	var served sync.WaitGroup
	served.Go(func() { muster.Serve(t.Context(), none()) })
	served.Go(func() { node.Serve(t.Context(), ops(protocol.OpAuthority, echo)) })
	pinged := node.Pinged()
	within(t, "an answer to a ping", func() {
		for node.Pinged() == pinged {
			time.Sleep(time.Millisecond)
		}
	})
	if _, err := protocol.Call[protocol.Data](t.Context(), muster, protocol.Request{Op: protocol.OpAuthority}); err != nil {
		t.Error(err)
	}
	muster.Close()
	node.Close()
	within(t, "both sides to stop serving", served.Wait)
}
