// SPDX-License-Identifier: Apache-2.0

package service

import (
	"testing"

	"github.com/muster-project/muster/internal/step/steptest"
)

func TestProcessesSkipsZombies(t *testing.T) {
	w := steptest.New(t)
	for pid, state := range map[string]string{"2027": "Z (zombie)", "900": "S (sleeping)"} {
		w.Write("/proc/"+pid+"/cgroup", 0o444, "0::/kubepods.slice/kubepods-poda_b.slice\n")
		w.Write("/proc/"+pid+"/status", 0o444, "Name:\tsleep\nState:\t"+state+"\n")
	}
	if got := Processes(w.Host, []string{"a-b"})["a-b"]; got != "900" {
		t.Errorf("got process %q, want 900", got)
	}
}
