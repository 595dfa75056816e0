// SPDX-License-Identifier: Apache-2.0

package pki_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pki"
)

func TestPersonHasNoNameWithRights(t *testing.T) {
	for _, test := range []struct {
		user, group string
		validity    time.Duration
		want        string // in the error; empty: none
	}{
		{"alice", "dev", 8 * time.Hour, ""},
		{"alice@example.org", "", time.Minute, ""},
		{"Bob Müller", "team/ops", pki.LeafValidity, ""},
		{"", "", time.Hour, "the name of a user is empty"},
		{"system:node:w-1", "", time.Hour, "belong to Kubernetes"},
		{"alice", "system:masters", time.Hour, "belong to Kubernetes"},
		{"alice", pki.GroupAdmins, time.Hour, "`muster kubeconfig`, without a name"},
		{"muster:balancer:w-1", "", time.Hour, "the cluster's own components"},
		{pki.UserKubeletClient, "", time.Hour, "a component of the cluster"},
		{"a\nb", "", time.Hour, "control characters"},
		{"alice ", "", time.Hour, "a space"},
		{"alice", "", 0, "from 1m to 8760h"},
		{"alice", "", pki.LeafValidity + time.Second, "from 1m to 8760h"},
	} {
		var groups []string
		if test.group != "" {
			groups = []string{test.group}
		}
		r, err := pki.Person(test.user, groups, test.validity)
		if test.want != "" {
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("%q, %q, %s: got %v, want %q in it", test.user, test.group, test.validity, err, test.want)
			}
			continue
		}
		if err != nil || r.CommonName != test.user || !slices.Equal(r.Organization, groups) || r.Validity != test.validity || r.CA != pki.Kubernetes {
			t.Errorf("%q, %q: %+v, %v", test.user, test.group, r, err)
		}
	}
}

// Each user and group that the cluster's own certificates have is refused: with one of
// them a person would have the rights of that program.
func TestPersonIsNoProgram(t *testing.T) {
	for _, r := range catalogue() {
		if r.CA != pki.Kubernetes || !slices.Contains(r.Usages, pki.ClientAuth) || r.Name == pki.Admin("").Name {
			continue
		}
		if _, err := pki.Person(r.CommonName, nil, time.Hour); err == nil {
			t.Errorf("a person can be the user %q", r.CommonName)
		}
		for _, group := range r.Organization {
			if _, err := pki.Person("alice", []string{group}, time.Hour); err == nil {
				t.Errorf("a person can be in the group %q", group)
			}
		}
	}
}
