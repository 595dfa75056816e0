// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/fault"
)

// Probes are the results of tests by their names. A test that has passed has a nil finding, and one that has not run has no entry.
type Probes map[string]*Finding

// Passed reports whether a probe has run and passed.
func (p Probes) Passed(name string) bool {
	f, ran := p[name]
	return ran && f == nil
}

// Regressions returns the names of the probes that passed before and fail now, sorted.
func (p Probes) Regressions(before Probes) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p)), func(name string) bool { return p[name] == nil || !before.Passed(name) })
}

// Examination is what a host finds out about itself.
type Examination struct {
	// Probes has one entry for each installed unit, by its name, and further ones for the host as a whole.
	Probes Probes
	// Edited is set if something that muster has installed may have changed since.
	Edited bool `json:",omitempty"`
}

// About returns a finding for a fault of this package. The subject may be empty.
func About(subject string, code fault.Code, says string, evidence ...string) *Finding {
	f := Faults().Found(code, says, evidence...)
	f.Subject = subject
	f.Remedy = strings.ReplaceAll(f.Remedy, "SUBJECT", subject)
	return f
}

// LoggedErrors returns the errors that a unit has just logged.
func LoggedErrors(ctx context.Context, on *host.Host, unit string) []string {
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	out, _ := on.Exec.Run(ctx, nil, "journalctl", "-u", unit, "--since=-2min", "-n", "200", "-o", "cat", "--no-pager") // the finding stands without it
	lines := slices.DeleteFunc(strings.Split(string(out), "\n"), func(line string) bool { return !bad.MatchString(line) })
	return last(strings.Join(lines, "\n"), strings.TrimSuffix(unit, ".service"))
}
