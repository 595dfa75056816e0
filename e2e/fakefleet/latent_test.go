// SPDX-License-Identifier: Apache-2.0

package fakefleet_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/templates"
)

// These faults fail no probe, and would stop the next boot.
func TestStatusWarnsOfLatentFaults(t *testing.T) {
	fleet, err := fakefleet.Start(fakefleet.Options{Dir: fakefleet.TempDir(t), ControlPlanes: 1})
	f := changing{fleet, t}
	f.must(err)
	defer f.Close()
	_, err = f.Reach(t.Context(), cluster.Converge{})
	f.must(err)
	for name, want := range map[string]string{
		templates.PKIDir + "/front-proxy-ca.key": "keys-lost",
		templates.PKIDir + "/scheduler.crt":      "drift",
		templates.BinDir + "/kube-scheduler":     "drift",
	} {
		file := f.Machines[0].Root + name
		f.must(errors.Join(os.Rename(file, file+".kept"), os.WriteFile(file, []byte("damaged"), 0o600)))
		c, err := f.Cluster(false)
		f.must(err)
		st, err := c.Status(t.Context())
		if issues := st.Issues(); err != nil || !slices.ContainsFunc(issues, func(i cluster.Issue) bool { return string(i.Fault) == want }) {
			t.Errorf("%s: %+v, %v", name, issues, err)
		}
		c.Close()
		f.must(os.Rename(file+".kept", file))
	}
}

// A cluster of an earlier release lacks the services for volumes until its next apply.
func TestServicesThatNoHostHasYetAreNotDown(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 1, Workers: 1})
	f.edit("backup: {", "addons: {local-path: {}}\nbackup: {")
	f.open(func(c *cluster.Cluster) {
		st, err := c.Status(t.Context())
		if issues := st.Issues(); err != nil || slices.ContainsFunc(issues, func(i cluster.Issue) bool { return strings.Contains(i.Says, "not running") }) {
			t.Errorf("%+v, %v", issues, err)
		}
	})
}
