// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/agent/host/local"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/peer"
	"github.com/muster-project/muster/internal/agent/protocol"
	buildversion "github.com/muster-project/muster/internal/version"
)

// serve answers calls until the other end hangs up. With an error it returns
// although a call may be at work: the end of the process ends that.
func serve(ctx context.Context, _ []string, in io.Reader, out io.Writer) error {
	if os.Geteuid() != 0 {
		return errors.New("serve: needs root; log in as root or as a user with sudo")
	}
	a, err := newAgent()
	if err != nil {
		return err
	}
	session, err := protocol.Server(stdio{polled(in), out})
	if err != nil {
		return err
	}
	a.Peer = &peer.Peer{Host: a.Host, Session: session}
	a.Host.Upstream = agent.Upstream{Session: session, Peer: a.Peer}
	return a.Serve(ctx, session)
}

// trial runs as a transient unit while a change is not confirmed.
func trial(ctx context.Context, args []string, _ io.Reader, out io.Writer) error {
	if len(args) != 1 {
		return errors.New("usage: muster-node trial RUN")
	}
	a, err := newAgent()
	if err != nil {
		return err
	}
	outcome, err := a.WatchTrial(ctx, args[0])
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, outcome)
	return err
}

func newAgent() (*agent.Agent, error) {
	// What muster writes and finds must not depend on the login.
	syscall.Umask(0o022)
	if err := os.Setenv("PATH", local.Path); err != nil {
		return nil, err
	}
	api := &local.API{}
	h := &host.Host{Root: "/", Units: &local.Systemd{}, Exec: local.Exec{}, Now: time.Now, API: api}
	api.Path = h.Path
	journal, err := agent.OpenJournal(h)
	return &agent.Agent{Host: h, Journal: journal, Version: buildversion.Version}, err
}

// polled gives a pipe to the runtime's poller. os.Stdin is read by blocking
// system calls, for each of which the runtime hands its processor to another
// thread and back: 53,000 context switches for an upload of 128 MB.
func polled(in io.Reader) io.Reader {
	f, ok := in.(*os.File)
	if !ok || syscall.SetNonblock(int(f.Fd()), true) != nil {
		return in
	}
	return os.NewFile(f.Fd(), f.Name())
}

// stdio is a connection made of two streams.
type stdio struct {
	io.Reader
	io.Writer
}

// Close ends a pending read, and leaves the streams to the process's end.
func (s stdio) Close() error {
	if f, ok := s.Reader.(*os.File); ok {
		_ = f.SetReadDeadline(time.Unix(1, 0)) // fails for a regular file, whose reads end by themselves
	}
	return nil
}

func version(_ context.Context, _ []string, _ io.Reader, out io.Writer) error {
	_, err := fmt.Fprintln(out, buildversion.Version)
	return err
}
