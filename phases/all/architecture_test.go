// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/phasestest"
)

// Each host gets the programs and images that are built for it, also in a cluster of both
// kinds.
func TestHostsGetProgramsOfTheirArchitecture(t *testing.T) {
	for name, arch := range map[string]map[string]string{
		"both":       {"cp-1": "amd64", "w-1": "amd64", "w-2": "arm64"},
		"arm64 only": {"cp-1": "arm64", "w-1": "arm64", "w-2": "arm64"},
	} {
		c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
		both := phasestest.BothArchitectures()
		c.Artifacts, c.Facts = both, map[string]facts.Facts{}
		for host, a := range arch {
			c.Facts[host] = facts.Facts{Arch: a}
		}
		builtFor := both.BuiltFor()
		seen := map[string]int{}
		for _, task := range whole(t, c).Tasks {
			for _, s := range task.Steps {
				fetcher, ok := s.(step.Fetcher)
				if !ok {
					continue
				}
				for _, b := range fetcher.Blobs() {
					seen[task.Host]++
					if got := builtFor[b.Compressed]; got != arch[task.Host] {
						t.Errorf("%s: %s gets %s for %q", name, task.Host, s, got)
					}
				}
			}
		}
		for host := range arch {
			if seen[host] < 10 {
				t.Errorf("%s: %s gets only %d files", name, host, seen[host])
			}
		}
	}
}
