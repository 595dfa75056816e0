// SPDX-License-Identifier: Apache-2.0

package renewal_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

func lines(more ...string) []string {
	return append(more, "hosts:",
		"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
		"- {name: cp-2, address: 192.0.2.2, roles: [control-plane]}",
		"- {name: db-1, address: 192.0.2.3, roles: [etcd]}",
		"- {name: w-1, address: 192.0.2.11, roles: [worker]}",
		"- {name: w-2, address: 192.0.2.12, roles: [worker, etcd]}",
	)
}

func whole(t *testing.T, c phases.Cluster) plan.Plan {
	t.Helper()
	p, err := all.Plan(c)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// files returns what a plan writes to a host.
func files(p plan.Plan, host string) map[string]step.File {
	found := map[string]step.File{}
	for _, task := range p.Tasks {
		for _, s := range task.Steps {
			if f, ok := s.(step.File); ok && task.Host == host {
				found[f.Path] = f
			}
		}
	}
	return found
}

func decode[T any](t *testing.T, f step.File) T {
	t.Helper()
	var v T
	if err := json.Unmarshal([]byte(f.Data), &v); err != nil {
		t.Fatalf("%s: %v", f.Path, err)
	}
	return v
}

// Each certificate of the whole plan is renewed by its host, with the validity of the
// file, and each control plane signs exactly those of hosts without CA keys.
func TestEveryCertificateIsRenewed(t *testing.T) {
	c := phasestest.Cluster(t, lines("api: {vip: 192.0.2.100}", "certificates: {validity: 12m}")...)
	p := whole(t, c)
	for _, h := range c.Hosts {
		var want []certstep.Certificate
		var requests []pki.Request
		for _, task := range p.Tasks {
			for _, s := range task.Steps {
				if one, ok := s.(certstep.Certificate); ok && task.Host == h.Name {
					want, requests = append(want, one), append(requests, one.Request)
				}
			}
		}
		var got []certstep.Certificate
		var units []string
		for _, s := range decode[renewal.Plan](t, files(p, h.Name)[templates.RenewalPath]).Steps {
			switch s := s.(type) {
			case certstep.Certificate:
				got = append(got, s)
			case step.Unit:
				units = append(units, s.Name)
			}
		}
		if len(want) < 3 || !reflect.DeepEqual(got, want) || want[0].Request.Validity != 12*time.Minute {
			t.Errorf("%s renews\n%v, has\n%v", h.Name, got, want)
		}
		restarted := []string{templates.FlanneldService, templates.ReconcilerService, templates.ProxierService}
		if !h.IsNode() {
			restarted = nil
		}
		if !slices.Equal(units, restarted) {
			t.Errorf("%s restarts %v for renewed certificates, want %v", h.Name, units, restarted)
		}
		for _, signer := range c.ControlPlanes() {
			entry, signs := files(p, signer.Name)[templates.SignerHostPath(h.Name)]
			if signs == h.Has(inventory.ControlPlane) {
				t.Errorf("%s signs for %s: %t", signer.Name, h.Name, signs)
			}
			if signs && !reflect.DeepEqual(decode[templates.SignerHost](t, entry).Certificates, requests) {
				t.Errorf("%s signs for %s %s, want %v", signer.Name, h.Name, entry.Data, requests)
			}
		}
	}
}

// Certificates say which host has them, or those of a machine that has left could be
// renewed in the name of another one.
func TestSignedCertificatesNameTheirHost(t *testing.T) {
	p := whole(t, phasestest.Cluster(t, lines()...))
	for _, name := range []string{"db-1", "w-1", "w-2"} {
		entry := decode[templates.SignerHost](t, files(p, "cp-1")[templates.SignerHostPath(name)])
		for _, r := range entry.Certificates {
			if !slices.ContainsFunc(append(r.Organization, r.CommonName), func(s string) bool { return strings.HasSuffix(s, name) }) {
				t.Errorf("%s: nothing in %+v is of %s alone", name, r, name)
			}
		}
	}
}

// A new control plane signs certificates for all hosts. It refuses hosts that were removed
// from the cluster, and certificates issued before a removed host's name was used again.
func TestChanges(t *testing.T) {
	c := phasestest.Cluster(t, lines()...)
	left := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	c.Gone, c.Reused = []string{"w-9"}, map[string]time.Time{"w-1": left}
	join := all.Join(c, whole(t, c), []string{"cp-2"})
	for _, name := range []string{"db-1", "w-1", "w-2"} {
		if _, signs := files(join, "cp-2")[templates.SignerHostPath(name)]; !signs {
			t.Errorf("the new control plane does not sign for %s", name)
		}
	}
	if since := decode[templates.SignerHost](t, files(join, "cp-2")[templates.SignerHostPath("w-1")]).Since; !since.Equal(left) {
		t.Errorf("certificates of w-1 are renewed if issued since %s, want %s", since, left)
	}
	removed := slices.ContainsFunc(join.Tasks, func(task plan.Task) bool {
		return task.Host == "cp-2" && slices.Contains(task.Steps, step.Step(step.Absent{Path: templates.SignerHostPath("w-9")}))
	})
	if !removed {
		t.Error("a host that has left is not refused")
	}
	c.RevokedUnknown = true
	if f := files(whole(t, c), "cp-1")[templates.SignerHostPath("w-1")]; !f.Keep {
		t.Errorf("without the list of revocations %s is replaced", f.Path)
	}
}
