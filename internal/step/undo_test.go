// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"github.com/muster-project/muster/internal/step"
)

// undoSamples are the steps of a reset, which the agent does; see its tests.
func undoSamples() []sample {
	var all []sample
	for kind, s := range map[string]step.Step{
		"reset-units":        step.StopUnits{},
		"reset-processes":    step.EndProcesses{Groups: []string{"kubepods.slice"}},
		"reset-command":      step.CleanUp{Argv: []string{"/opt/muster/bin/muster-proxier", "--cleanup"}},
		"reset-mounts":       step.Unmount{Below: []string{"/run/containerd/"}},
		"reset-network":      step.RemoveNetwork{Links: []string{"cni0"}, Tables: []string{"inet muster-pods"}, Subnets: "/run/flannel/subnet.env"},
		"reset-protections":  step.RestoreProtections{},
		"reset-journal":      step.ReplayJournal{},
		"reset-former-units": step.StartFormerUnits{},
		"reset-compare":      step.Compare{},
		"reset-muster":       step.RemoveMuster{},
	} {
		install := func(w world) { w.Write(step.JournalPath, 0o600, "{}\n") }
		all = append(all, sample{
			kind: kind, make: func(w world) step.Step { install(w); return s },
			fulfil:  func(w world) { w.Remove("/var/lib/muster") },
			corrupt: map[string]func(world){"installed again": install},
			silence: loop(step.JournalPath),
		})
	}
	return all
}
