// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/remote"
)

// sandboxResults has the result of systemd-run on each host.
type sandboxResults map[string]error

func (r sandboxResults) Run(_ context.Context, host string, _ ...string) ([]byte, error) {
	return nil, r[host]
}

func TestSandboxFailsOnlyWithAStatusOfSystemd(t *testing.T) {
	denied := &remote.ExitError{Code: 226}
	results := sandboxResults{
		"denied": denied, "installed": denied, "no-systemd": denied,
		"no-bus": &remote.ExitError{Code: 1, Stderr: "Failed to connect to bus"},
		"killed": &remote.ExitError{Code: 255},
		"lost":   errors.New("connection lost"),
	}
	s := State{Facts: map[string]facts.Facts{"installed": {Systemd: true, Cluster: "demo"}, "no-systemd": {}}}
	for _, name := range []string{"fit", "denied", "no-bus", "killed", "lost"} {
		s.Facts[name] = facts.Facts{Systemd: true}
	}
	hosts := []string{"fit", "denied", "no-bus", "killed", "lost", "installed", "no-systemd", "left-out"}
	trySandboxes(t.Context(), results, s.Facts, s.withoutCluster(hosts))
	if _, added := s.Facts["left-out"]; added {
		t.Error("a host that has not answered has facts")
	}
	for name, f := range s.Facts {
		if fails := strings.HasSuffix(f.SandboxFailure, "226/NAMESPACE"); fails != (name == "denied") || !fails && f.SandboxFailure != "" {
			t.Errorf("%s: failure %q", name, f.SandboxFailure)
		}
		if unknown := slices.Contains([]string{"no-bus", "killed", "lost"}, name); unknown != (len(f.Problems) == 1) {
			t.Errorf("%s: problems %q", name, f.Problems)
		}
	}
}
