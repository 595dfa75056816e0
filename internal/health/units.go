// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

// units returns those of a host that should run and do not, each with its state.
func (l *look) units(ctx context.Context, h inventory.Host) ([]string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, query.Timeout, fmt.Errorf("no answer within %s", query.Timeout))
	defer cancel()
	ctx, stop := l.time.first(ctx)
	defer stop()
	begun := time.Now()
	units := units.Units(units.On(l.cluster.Inventory, h))
	// is-active prints one state a line, in order, and exits non-zero if one
	// of them is not active.
	out, err := l.hosts.Run(ctx, h.Name, append([]string{"systemctl", "is-active"}, units...)...)
	states := strings.Fields(string(out))
	var exit *remote.ExitError
	if err != nil && !errors.As(err, &exit) {
		return nil, err
	}
	if len(states) != len(units) {
		return nil, fmt.Errorf("ask for units: %w", err)
	}
	l.time.answered(time.Since(begun))
	down := []string{}
	for i, u := range units {
		if states[i] != "active" {
			down = append(down, u+" "+states[i])
		}
	}
	return down, nil
}

// bare reports whether a host has no mark of a cluster, which an install writes
// first and a reset takes away last. The program muster-node tells nothing:
// `muster check` uploads it too.
func (l *look) bare(ctx context.Context, host string) bool {
	ctx, cancel := context.WithTimeout(ctx, query.Timeout)
	defer cancel()
	_, err := l.hosts.Run(ctx, host, "test", "-e", facts.ClusterFile)
	var exit *remote.ExitError
	return errors.As(err, &exit)
}

// shim asks a node's shim; nil when there is no answer, which its probe reports.
func (l *look) shim(ctx context.Context, host string) *Shim {
	ctx, cancel := context.WithTimeout(ctx, query.Timeout/3)
	defer cancel()
	out, err := l.hosts.Run(ctx, host, templates.BinDir+"/containerd-shim-muster-v2", "status")
	var st Shim
	if err != nil || json.Unmarshal(out, &st) != nil {
		return nil
	}
	return &st
}

// reconcilerReport is where the service that keeps a host's network as it should
// be says what it cannot mend.
const reconcilerReport = "/run/muster/reconciler.json"

func (l *look) reconciler(ctx context.Context, host string) *diagnose.Finding {
	ctx, cancel := context.WithTimeout(ctx, query.Timeout)
	defer cancel()
	out, err := l.hosts.Run(ctx, host, "cat", reconcilerReport)
	var report struct{ Errors map[string]string }
	if err != nil || json.Unmarshal(out, &report) != nil || len(report.Errors) == 0 {
		return nil // a host without the service has no report
	}
	var lines []string
	for _, part := range slices.Sorted(maps.Keys(report.Errors)) {
		lines = append(lines, part+": "+report.Errors[part])
	}
	return diagnose.Unmended(lines)
}
