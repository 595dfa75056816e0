// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"testing"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
)

// electing is an API server whose etcd has no leader for some requests.
type electing struct {
	kube.API
	requests int
}

func (e *electing) Call(ctx context.Context, as kube.Credentials, c kube.Call) ([]byte, error) {
	if e.requests > 0 {
		e.requests--
		return nil, &kube.StatusError{Code: 500, Message: "etcdserver: leader changed"}
	}
	return e.API.Call(ctx, as, c)
}

// An election in the middle of a run ends no step.
func TestApplyDuringElection(t *testing.T) {
	h := newHost(t)
	api := &electing{API: h.API, requests: 3}
	h.Host.API = api
	events, err := h.apply(step.Object{
		Path: "/api/v1/namespaces/default/configmaps", Name: "one",
		YAML: "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: one, namespace: default}\n",
	})
	if err != nil || api.requests != 0 || events[len(events)-1].State != step.Changed {
		t.Errorf("%d requests left, %v: %+v", api.requests, err, events)
	}
}

// What the API server refuses for good is reported at once.
func TestApplyRefused(t *testing.T) {
	h := newHost(t)
	h.API.Fail = &kube.StatusError{Code: 403, Message: "forbidden"}
	if events, err := h.apply(step.Object{Path: "/api/v1/namespaces", Name: "one"}); err == nil || events[0].State != step.Failed {
		t.Errorf("%v: %+v", err, events)
	}
}
