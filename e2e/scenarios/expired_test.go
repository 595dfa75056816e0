// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestExpired takes the power away from a cluster, and returns it when all certificates of its hosts
// have expired. Pods start again from the images that arrived shortly before.
//
//verify:cores 0
func TestExpired(t *testing.T) {
	machines := []string{"cp-1", "w-1"}
	u := newUser(t, lab.Spec{Name: "e2e-expired", Machines: lab.Standard(1, 1, 0, 1536)})
	u.nameDemo(t)
	u.edit(t, "\nhosts:", "\ncertificates: {validity: 10m}\nhosts:")
	t.Log(u.muster(t, "init"))
	u.muster(t, "sample")
	u.follow(t, "certificates.md", "Switching the cluster off for months or years", func(r *runbook) {
		r.do("muster certs status")
		r.do("muster backup create --to DIR", "DIR", "~/safe")
	})
	for _, m := range machines {
		must(t, u.lab.Kill(t.Context(), m))
	}
	time.Sleep(10*time.Minute + 10*time.Second)
	for _, m := range machines {
		must(t, u.lab.Start(t.Context(), m))
	}
	u.follow(t, "certificates.md", "Renew expired certificates", func(r *runbook) {
		r.shows("muster certs status", "EXPIRED")
		r.do("muster apply")
		r.allReady(r.t, machines...)
		r.sampleAnswers(r.t, "w-1", "10.77.0.21")
		if strings.Contains(r.ends(0, "muster certs status"), "EXPIRED") {
			r.t.Error("a certificate is still expired")
		}
		r.healthy("")
	})
}
