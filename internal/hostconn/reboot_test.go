// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/remote/ssh"
)

// A host is rebooted once its muster-node answers from another boot. Until then the step is repeated,
// also over a connection that the host still accepts while it shuts down.
func TestReboot(t *testing.T) {
	f := newFleet(t)
	m := f.machines["w-1"]
	var calls atomic.Int32
	m.handler = handler(func(r protocol.Request, w *protocol.Writer) error {
		if r.Op != protocol.OpApply {
			return w.Value(protocol.Hello{Protocol: protocol.Version})
		}
		e := step.Event{Text: r.Steps[0].String(), State: step.Started}
		switch calls.Add(1) {
		case 1: // the connection ends before the answer
			err := w.Event(e)
			time.AfterFunc(100*time.Millisecond, m.Cut)
			return cmpErr(err, io.ErrUnexpectedEOF)
		case 2:
			if err := w.Event(e); err != nil {
				return err
			}
			time.AfterFunc(100*time.Millisecond, m.Cut)
			e.State = step.Changed
		default:
			e.State = step.Unchanged
		}
		return w.Event(e)
	})
	if got := f.apply(t, "w-1", hoststep.Reboot{Run: "1"}); !slices.Equal(got, []step.State{step.Changed}) || calls.Load() != 3 {
		t.Errorf("%v after %d calls", got, calls.Load())
	}
	if _, err := f.Agent(t.Context(), "w-1"); err != nil {
		t.Error(err)
	}
	m.Cut() // the host was reached through another one that reboots
	deadline := time.Now().Add(time.Minute)
	for {
		a, err := f.Agent(t.Context(), "w-1")
		if err == nil {
			err = a.Apply(t.Context(), step.List{step.Directory{Path: "/x"}}, false, func(step.Event) {})
		}
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func cmpErr(err, other error) error {
	if err != nil {
		return err
	}
	return other
}

// A reboot that cannot begin is an error, and is not repeated.
func TestRebootFails(t *testing.T) {
	f := newFleet(t)
	var calls atomic.Int32
	f.machines["w-1"].handler = handler(func(r protocol.Request, w *protocol.Writer) error {
		if r.Op != protocol.OpApply {
			return w.Value(protocol.Hello{Protocol: protocol.Version})
		}
		calls.Add(1)
		if err := w.Event(step.Event{State: step.Started}); err != nil {
			return err
		}
		if err := w.Event(step.Event{State: step.Failed, Cause: "no systemd"}); err != nil {
			return err
		}
		return io.ErrUnexpectedEOF
	})
	c, err := f.Host(t.Context(), "w-1")
	if err != nil {
		t.Fatal(err)
	}
	var causes []string
	err = c.Apply(t.Context(), step.List{hoststep.Reboot{Run: "1"}}, false, func(e step.Event) { causes = append(causes, e.Cause) })
	if err == nil || calls.Load() != 1 || !strings.Contains(strings.Join(causes, " "), "no systemd") {
		t.Errorf("%v after %d calls: %q", err, calls.Load(), causes)
	}
}

// The same with the real muster-node, on a machine that has another boot ID when it returns.
func TestRebootOfAnAgent(t *testing.T) {
	f := newFleet(t)
	m := f.machines["w-1"]
	const bootID, mark = "/proc/sys/kernel/random/boot_id", "/var/lib/muster/rolling/reboot"
	m.put(t, bootID, "1\n")
	rebooted := make(chan error, 1)
	go func() {
		for t.Context().Err() == nil {
			if _, err := os.Stat(filepath.Join(m.root, mark)); err == nil {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
		rebooted <- os.WriteFile(filepath.Join(m.root, bootID), []byte("2\n"), 0o644)
		m.Cut()
	}()
	if got := f.apply(t, "w-1", hoststep.Reboot{Run: "1"}); !slices.Equal(got, []step.State{step.Changed}) {
		t.Errorf("first time: %v", got)
	}
	if err := <-rebooted; err != nil {
		t.Fatal(err)
	}
	a, err := f.Agent(t.Context(), "w-1")
	if err != nil {
		t.Fatal(err)
	}
	var states []step.State
	err = a.Apply(t.Context(), step.List{hoststep.Reboot{Run: "1"}}, false, func(e step.Event) { states = append(states, e.State) })
	if err != nil || !slices.Equal(states, []step.State{step.Unchanged}) {
		t.Errorf("second time: %v, %v", states, err)
	}
}

// A host that reboots is expected not to answer; any other failure keeps its advice.
func TestWaitForRebootGivesNoAdviceAboutSSH(t *testing.T) {
	closed := &ssh.UnreachableError{Address: "192.0.2.1:22", Reason: ssh.Closed, Err: io.EOF}
	if got, want := hostconn.WhileBooting(fmt.Errorf("w-1: %w", closed)), "SSH at 192.0.2.1:22 is not up: closed before the login"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, err := range []error{
		&ssh.UnreachableError{Address: "192.0.2.2:22", Hop: true, Reason: ssh.Refused, Err: io.EOF},
		&ssh.UnreachableError{Address: "192.0.2.1:22", Reason: ssh.SlowAgent, Err: io.EOF},
		io.ErrUnexpectedEOF,
	} {
		if got := hostconn.WhileBooting(err); got != err.Error() {
			t.Errorf("got %q, want %q", got, err)
		}
	}
}
