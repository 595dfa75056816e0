// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/internal/system/pressure"
)

func TestAnOverloadedHostGetsLonger(t *testing.T) {
	for percent, want := range map[string]string{"3.00": `^not within 1m0s: [^;]*$`, "80.10": `^not within 3m0s: .*overloaded.* 80 % for disks$`} {
		synctest.Test(t, func(t *testing.T) {
			w := steptest.New(t)
			w.Write(pressure.Services+"/io.pressure", 0o444, "some avg10="+percent+" avg60=1.00 avg300=0.50 total=1\n")
			var last step.Event
			a := agent.Agent{Host: w.Host}
			err := a.Apply(t.Context(), step.List{apistep.NodeReady{Node: "absent", Timeout: time.Minute}}, false, func(v any) error {
				last, _ = v.(step.Event)
				return nil
			})
			if err == nil || !regexp.MustCompile(want).MatchString(last.Cause) {
				t.Errorf("with %s %%: %v, %q", percent, err, last.Cause)
			}
		})
	}
}
