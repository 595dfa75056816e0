// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"os"
	"testing"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/health/diagnose/cri/critest"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/templates"
)

func TestAMissingSandboxImageCountsAsAnEdit(t *testing.T) {
	const pause = "muster.local/pause:3.10"
	for name, c := range map[string]struct {
		runtime *critest.Runtime
		image   string
		edited  bool
	}{
		"present":          {&critest.Runtime{Image: pause}, pause, false},
		"deleted":          {&critest.Runtime{Image: "other"}, pause, true},
		"no image to find": {&critest.Runtime{Image: "other"}, "", false},
		"no containerd":    {nil, pause, false},
	} {
		t.Run(name, func(t *testing.T) {
			root, err := os.MkdirTemp("", "cri") // the path of t.TempDir is too long for a socket
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { os.RemoveAll(root) })
			a := &Agent{Host: &host.Host{Root: root, API: steptest.NewAPI(t)}, Journal: &Journal{}}
			if c.runtime != nil {
				c.runtime.Serve(t, a.Host.Path(templates.ContainerdSocket))
			}
			if found := a.examine(t.Context(), protocol.Request{Image: c.image}); found.Edited != c.edited {
				t.Errorf("edited is %t", found.Edited)
			}
		})
	}
}
