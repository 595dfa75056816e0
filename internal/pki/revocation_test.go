// SPDX-License-Identifier: Apache-2.0

package pki_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pki"
)

func TestRefused(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	names := []string{"muster:balancer:w-1", "muster:proxier:w-1", "system:node:w-1"}
	gone := pki.Revoke("w-1", []string{"0b", "0a"}, now)
	for _, c := range []struct {
		name  string
		list  []pki.Revocation
		nodes []string
		after time.Duration
		want  pki.Revoked
	}{
		{"nothing", nil, []string{"w-1"}, 0, pki.Revoked{}},
		{"removed", []pki.Revocation{gone}, []string{"w-2", "w-11"}, 0, pki.Revoked{Names: names}},
		{"replaced", []pki.Revocation{gone}, []string{"w-1"}, 0, pki.Revoked{Certificates: []string{"0a", "0b"}, Reused: names}},
		{"replaced, certificates unknown", []pki.Revocation{pki.Revoke("w-1", nil, now)}, []string{"w-1"}, 0, pki.Revoked{}},
		{"twice", []pki.Revocation{gone, gone}, nil, 0, pki.Revoked{Names: names}},
		{"in the last hour", []pki.Revocation{gone}, nil, pki.LeafValidity - time.Hour, pki.Revoked{Names: names}},
		{"certificates have expired", []pki.Revocation{gone}, nil, pki.LeafValidity, pki.Revoked{}},
	} {
		if got := pki.Refused(c.list, c.nodes, now.Add(c.after)); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}
