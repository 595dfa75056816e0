// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/controlplane"
)

func departed(i int) string { return fmt.Sprintf("worker-%05d.rack-7.example.org", i) }

func fingerprint(i, k int) string { return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, i, k))) }

// leave records the departure of the machines from one number up to another, and returns all that the API then lists.
func (w world) leave(before []pki.Revocation, from, to int, now time.Time) []pki.Revocation {
	var gone []pki.Revocation
	for i := from; i < to; i++ {
		gone = append(gone, pki.Revoke(departed(i), []string{fingerprint(i, 0), fingerprint(i, 1), fingerprint(i, 2), fingerprint(i, 3)}, now))
	}
	steps, err := controlplane.Revocations(phases.Cluster{Time: now, Departures: slices.Concat(before, gone)}, gone...)
	for _, s := range steps {
		switch s := s.(type) {
		case step.Object:
			s.As = server.As
			err = errors.Join(err, s.Do(w.T.Context(), w.Host))
		case apistep.Entries:
			s.As = server.As
			err = errors.Join(err, s.Do(w.T.Context(), w.Host))
		}
	}
	all, unread := addons.ListRevocations("", kube.Reader(w.T.Context(), server.API, server.As))
	if err := errors.Join(err, unread); err != nil {
		w.T.Fatal(err)
	}
	return all
}

// allows reports whether a kubelet with a certificate may list Services, as all may.
func (w world) allows(node int, sum string) bool {
	const review = `{apiVersion: authorization.k8s.io/v1, kind: SubjectAccessReview, spec: {user: "system:node:%s", groups: ["system:nodes"],
extra: {authentication.kubernetes.io/credential-id: [X509SHA256=%s]}, resourceAttributes: {verb: list, resource: services}}}`
	return server.Kubectl(w.T, "---\n"+fmt.Sprintf(review, departed(node), sum), "create", "--validate=false", "-f", "-", "-o=jsonpath={.status.allowed}") == "true"
}

func TestTwentyThousandDepartures(t *testing.T) {
	const early, count, replaced = 3, 20_000, 5000
	w, now := newWorld(t), time.Now()
	all := w.leave(w.leave(nil, 0, early, now), early, count, now)
	if len(all) != count {
		t.Fatalf("%d departures are listed", len(all))
	}
	some, err := addons.ListRevocations(departed(777), kube.Reader(t.Context(), server.API, server.As))
	if len(some) > count/100 || !slices.ContainsFunc(some, func(r pki.Revocation) bool { return r.Node == departed(777) }) {
		t.Errorf("a signer reads %d departures: %v", len(some), err)
	}

	var nodes []string
	for i := range replaced {
		nodes = append(nodes, departed(i))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	loaded := func(context.Context) (bool, error) { return !w.allows(count-1, ""), nil }
	if err := cmp.Or(server.Refuse(pki.Refused(all, nodes, now)), poll.Until(ctx, loaded)); err != nil {
		t.Fatalf("load the authorization: %v", err)
	}
	for _, i := range []int{0, replaced - 1, replaced, count / 2, count} {
		if former, later := w.allows(i, fingerprint(i, 3)), w.allows(i, fingerprint(i, 4)); former != (i == count) || later != (i < replaced || i == count) {
			t.Errorf("machine %d: its known certificate is accepted: %t; another one: %t", i, former, later)
		}
	}
	if err := server.Refuse(pki.Revoked{}); err != nil {
		t.Error(err)
	}

	if all = w.leave(all, count, count+replaced, now.AddDate(2, 0, 0)); len(all) != early+replaced {
		t.Errorf("%d departures are listed after the first ones have expired", len(all))
	}
}
