// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/lab"
)

// TestExpired takes the power away from a cluster, and returns it when all certificates of its hosts
// have expired. Pods start again from the images that arrived shortly before.
//
//verify:cores 0
func TestExpired(t *testing.T) {
	machines := []string{"cp-1", "w-1"}
	u := newUser(t, lab.Spec{Name: "e2e-expired", Machines: lab.Standard(1, 1, 0, 1536)})
	u.edit(t, "\nhosts:", "\ncertificates: {validity: 10m}\nhosts:")
	t.Log(u.muster(t, "init"))
	u.muster(t, "sample")
	for _, m := range machines {
		if err := u.lab.Kill(t.Context(), m); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(10*time.Minute + 10*time.Second)
	for _, m := range machines {
		if err := u.lab.Start(t.Context(), m); err != nil {
			t.Fatal(err)
		}
	}
	if r := u.run(t, "muster", "", "certs", "status"); !strings.Contains(r.stdout, "EXPIRED") {
		t.Errorf("no certificate has expired: %s", r)
	}
	t.Log(u.muster(t, "apply"))
	u.allReady(t, machines...)
	u.sampleAnswers(t, "w-1", "10.77.0.21")
	if r := u.muster(t, "certs", "status"); strings.Contains(r.stdout, "EXPIRED") {
		t.Error(r)
	}
}
