// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/step"
)

// lockAs asks for the host's lock and passes the messages of the wait to heard.
func lockAs(t *testing.T, s *protocol.Session, operator string, heard func(string)) error {
	t.Helper()
	return protocol.Stream(t.Context(), s, protocol.Request{Op: protocol.OpLock, Operator: operator}, func(e step.Event) { heard(e.Text) })
}

// stubborn is a program that does not listen to its context, as a step does
// that waits for a disk. begun tells that it runs.
func stubborn(h *testHost) (begun <-chan struct{}, end func()) {
	running, ended := make(chan struct{}), make(chan struct{})
	h.Exec.Programs["modprobe"] = func(context.Context, io.Reader, []string) (string, error) {
		close(running)
		<-ended
		return "", nil
	}
	return running, func() { close(ended) }
}

// The operator pressed Ctrl-C and runs the same command at once: the new agent
// waits for the step that the old one is in, says so, and goes on from what the
// old one has written.
func TestLockAfterCtrlC(t *testing.T) {
	h := newHost(t)
	h.Write("/etc/app.conf", 0o640, "before muster")
	before := h.Tree("/run")
	begun, end := stubborn(h)
	first := h.dial()
	other := &testHost{World: h.World, kernel: h.kernel}
	other.open() // before the first has written anything
	second := other.dial()
	if err := lockAs(t, first, "anna@desk", func(string) {}); err != nil {
		t.Fatal(err)
	}
	go func() {
		steps := step.List{step.File{Path: "/etc/app.conf", Mode: 0o644, Data: "half"}, step.Module{Name: "ip_vs", Probe: "/proc/net/ip_vs"}}
		_ = protocol.Stream(context.Background(), first, protocol.Request{Op: protocol.OpApply, Steps: steps}, func(step.Event) {})
	}()
	<-begun
	first.Close()
	eventually(t, "the old agent to say that it ends", func() bool { return strings.Contains(h.Read("/run/muster/lock"), ", which is ending") })
	said := ""
	if err := lockAs(t, second, "anna@desk", func(text string) { said = text; end() }); err != nil {
		t.Fatal(err)
	}
	if said != "your earlier muster has left this host in the middle of a step: waiting for the step to end" {
		t.Errorf("said %q", said)
	}
	apply := protocol.Request{Op: protocol.OpApply, Steps: step.List{step.File{Path: "/etc/app.conf", Mode: 0o644, Data: "whole"}}}
	if err := protocol.Stream(t.Context(), second, apply, func(step.Event) {}); err != nil {
		t.Fatal(err)
	}
	other.reset()
	if after := h.Tree("/run"); after != before {
		t.Errorf("got\n%s\nwant\n%s", after, before)
	}
}

// Somebody else's lock is no reason to wait for long.
func TestLockOfOthers(t *testing.T) {
	h := newHost(t)
	if err := lockAs(t, h.dial(), "anna@desk", func(string) {}); err != nil {
		t.Fatal(err)
	}
	other := &testHost{World: h.World, kernel: h.kernel}
	other.open()
	err := lockAs(t, other.dial(), "bert@train", func(text string) {
		if !strings.HasPrefix(text, "anna@desk since ") || !strings.HasSuffix(text, " is changing this host: waiting for it to end") {
			t.Errorf("said %q", text)
		}
	})
	if err == nil || !strings.HasPrefix(err.Error(), "locked by anna@desk since ") {
		t.Errorf("got %v", err)
	}
}

// A step that does not end keeps nobody away: the agent ends without it.
func TestStepThatDoesNotEnd(t *testing.T) {
	h := newHost(t)
	begun, end := stubborn(h)
	defer end()
	muster, node := h.sessions()
	served := make(chan error, 1)
	go func() { served <- h.agent.ServeFor(t.Context(), node, 10*time.Millisecond) }()
	go func() {
		steps := step.List{step.Module{Name: "ip_vs", Probe: "/proc/net/ip_vs"}}
		_ = protocol.Stream(context.Background(), muster, protocol.Request{Op: protocol.OpApply, Steps: steps}, func(step.Event) {})
	}()
	<-begun
	muster.Close()
	select {
	case err := <-served:
		if err == nil || !strings.Contains(err.Error(), "the connection to the operator has ended") {
			t.Errorf("got %v", err)
		}
	case <-time.After(time.Minute):
		t.Error("the agent waits for the step")
	}
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}
