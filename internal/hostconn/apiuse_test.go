// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"errors"
	"testing"

	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/templates"
)

func TestAPIUse(t *testing.T) {
	f := newFleet(t)
	f.machines["cp-1"].put(t, templates.AuditLogPath, `{"user":{"username":"alice"},"objectRef":{"resource":"endpoints","apiVersion":"v1"},`+
		`"requestReceivedTimestamp":"2026-03-01T12:00:00.000000Z","annotations":{"k8s.io/deprecated":"true"}}`+"\n")
	found, err := f.APIUse(t.Context(), []string{"cp-1", "w-9"}, kube.Credentials{Cert: "admin.crt"})
	var failed *hostconn.HostError
	if !errors.As(err, &failed) || failed.Host != "w-9" || len(found) != 1 {
		t.Errorf("%d reports, %v", len(found), err)
	}
	if uses := found["cp-1"].Uses; len(uses) != 1 || uses[0].String() != "v1 endpoints" || uses[0].Clients[0].User != "alice" {
		t.Errorf("got %+v", uses)
	}
	if calls := f.machines["cp-1"].api.calls; len(calls) != 1 || calls[0] != "admin.crt GET /metrics " {
		t.Errorf("the API was asked: %q", calls)
	}
}
