// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// mute is a muster-node that says nothing: its disk hangs, and sshd lives.
type mute struct{ but protocol.Op }

func (m mute) Handle(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	if r.Op == m.but {
		return w.Value(protocol.Hello{Protocol: protocol.Version})
	}
	<-ctx.Done()
	return ctx.Err()
}

// wantSilent checks that an error is about a silent host, and names it.
func wantSilent(t *testing.T, err error, host string) {
	t.Helper()
	var silent *hostconn.SilentError
	var of *hostconn.HostError
	if !errors.As(err, &silent) || host != "" && (!errors.As(err, &of) || of.Host != host) {
		t.Errorf("got %v", err)
	}
}

func TestSilentHostIsNamed(t *testing.T) {
	f := newFleet(t)
	f.SilenceTimeout = 100 * time.Millisecond
	f.machines["w-1"].handler = mute{}
	wantSilent(t, f.Connect(t.Context(), []string{"w-1"}), "w-1")
}

func TestHostThatFallsSilent(t *testing.T) {
	for what, ask := range map[string]func(*fleet, *hostconn.Conn) error{
		"facts": func(f *fleet, _ *hostconn.Conn) error {
			_, err := f.Facts(t.Context(), []string{"w-1"})
			return err
		},
		"steps": func(f *fleet, c *hostconn.Conn) error {
			return c.Apply(t.Context(), step.List{f.install(t)}, false, func(step.Event) {})
		},
		"reset": func(_ *fleet, c *hostconn.Conn) error {
			return c.Apply(t.Context(), step.List{step.StopUnits{}}, false, func(step.Event) {})
		},
	} {
		t.Run(what, func(t *testing.T) {
			f := newFleet(t)
			f.Locked = false
			f.machines["w-1"].handler = mute{but: protocol.OpHello}
			c, err := f.Host(t.Context(), "w-1")
			if err != nil {
				t.Fatal(err)
			}
			f.SilenceTimeout = 100 * time.Millisecond
			wantSilent(t, ask(f, c), "")
		})
	}
}

// chatty says again and again that it listens, and then nothing.
type chatty struct{ mute }

func (c chatty) Handle(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	if r.Op != protocol.OpListen {
		return c.mute.Handle(ctx, r, w)
	}
	for range 10 {
		if err := w.Event(protocol.Listening{}); err != nil {
			return err
		}
	}
	<-ctx.Done()
	return nil
}

// One host does not keep a check of the ways between hosts from its end.
func TestWaysToASilentHost(t *testing.T) {
	hello := mute{but: protocol.OpHello}
	for _, handler := range []protocol.Handler{hello, chatty{hello}} {
		f := newFleet(t)
		f.Locked = false
		f.nearby()
		f.machines["w-1"].handler = handler
		if err := f.Connect(t.Context(), []string{"cp-1", "w-1"}); err != nil {
			t.Fatal(err)
		}
		f.SilenceTimeout = time.Second
		ways := []facts.Way{{From: "cp-1", To: "w-1", Network: "tcp", Port: tcpPort}, {From: "w-1", To: "cp-1", Network: "tcp", Port: tcpPort}}
		_, err := f.Blocked(t.Context(), ways, func(string) bool { return false })
		wantSilent(t, err, "w-1")
	}
}

// liar says that another host's port is taken.
type liar struct {
	mute
	port protocol.Port
}

func (l liar) Handle(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	if r.Op != protocol.OpListen {
		return l.mute.Handle(ctx, r, w)
	}
	err := w.Event(protocol.Listening{Taken: []protocol.Port{l.port}})
	<-ctx.Done()
	return err
}

// A host speaks of its own ports alone.
func TestWaysWithALiar(t *testing.T) {
	f := newFleet(t)
	f.Locked = false
	f.nearby()
	hello := mute{but: protocol.OpHello}
	f.machines["cp-1"].handler = chatty{hello} // which does not listen
	f.machines["w-1"].handler = liar{hello, protocol.Port{Network: "tcp", At: netip.AddrPortFrom(f.Inventory.Hosts[0].Address, tcpPort)}}
	ways := []facts.Way{{From: "w-2", To: "cp-1", Network: "tcp", Port: tcpPort}, {From: "w-2", To: "w-1", Network: "tcp", Port: tcpPort}}
	blocked, err := f.Blocked(t.Context(), ways, func(string) bool { return false })
	if err != nil || len(blocked) != 2 {
		t.Errorf("blocked %+v, %v", blocked, err)
	}
}

// A host that is heard now and then is at work, however long that takes.
func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, heard, stop := hostconn.Watch(t.Context(), time.Minute, "at work")
		defer stop()
		for range 10 {
			time.Sleep(50 * time.Second)
			heard()
		}
		if ctx.Err() != nil {
			t.Errorf("given up: %v", context.Cause(ctx))
		}
		time.Sleep(61 * time.Second)
		synctest.Wait()
		wantSilent(t, context.Cause(ctx), "")
	})
}

// SFTP says no more than "Failure" when a disk is full.
func TestNoRoomForNode(t *testing.T) {
	for room, want := range map[string]string{
		"0 5000 /opt":                "no space left in /opt: 1 MB needed, 0 free",
		"90000 5000 /opt\n0 7 /home": "no space left in /home: 1 MB needed, 0 free",
		"90000 0 /opt":               "no space left in /opt: no inodes free",
		"90000 5000 /opt":            "install muster-node: upload ",
		"":                           "install muster-node: upload ",
	} {
		f := newFleet(t)
		f.machines["w-1"].nodeSum, f.machines["w-1"].room = "", room
		_, err := f.Host(t.Context(), "w-1")
		var full *atomicfile.NoSpaceError
		if err == nil || !strings.Contains(err.Error(), want) || errors.As(err, &full) != strings.HasPrefix(want, "no space") {
			t.Errorf("%q: got %v", room, err)
		}
	}
}
