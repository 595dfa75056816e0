// SPDX-License-Identifier: Apache-2.0

package pod_test

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/diagnose/pod"
	"github.com/muster-project/muster/host"
)

// workAPI refuses to create objects whose path has one text, and gives no status to those with another.
type workAPI struct {
	refuses, idle string
	refusal       host.StatusError
	objects       map[string]bool
}

func (a workAPI) Call(_ context.Context, _ host.Credentials, c host.Call) ([]byte, error) {
	has := func(text string) bool { return text != "" && strings.Contains(c.Path, text) }
	switch {
	case c.Method == http.MethodPost && has(a.refuses):
		return nil, &a.refusal
	case c.Method == http.MethodPost && !has("dryRun"):
		var object struct{ Metadata struct{ Name string } }
		err := json.Unmarshal(c.Body, &object)
		a.objects[c.Path+"/"+object.Metadata.Name] = true
		return nil, err
	case c.Method == http.MethodDelete:
		delete(a.objects, c.Path)
	case a.objects[c.Path] && !has(a.idle):
		return []byte(`{"status": {"observedGeneration": 1}}`), nil
	}
	return []byte("{}"), nil
}

func TestTryWork(t *testing.T) {
	for name, c := range map[string]struct {
		api  workAPI
		want []string
	}{
		"healthy":          {},
		"policy for users": {workAPI{refuses: "default", refusal: host.StatusError{Code: 403}}, nil},
		"policy for all":   {workAPI{refuses: "pods", refusal: host.StatusError{Code: 400}}, []string{"work-untested"}},
		"dead webhook":     {workAPI{refuses: "pods", refusal: host.StatusError{Code: 500, Message: `failed calling webhook "x"`}}, []string{"webhook-down"}},
		"no writes":        {workAPI{refuses: "kube-system", refusal: host.StatusError{Code: 500}}, []string{"writes-fail", "writes-fail"}},
		"no controllers":   {workAPI{idle: "replicasets"}, []string{"program-idle"}},
		"no scheduler":     {workAPI{idle: "pods"}, []string{"program-idle"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.api.objects = map[string]bool{}
			var got []string
			for _, f := range pod.TryWork(t.Context(), &host.Host{API: c.api, Now: time.Now}, host.Credentials{}) {
				got = append(got, f.Fault)
			}
			if !slices.Equal(got, c.want) || len(c.api.objects) > 0 {
				t.Errorf("%s: found %q, want %q; left %v", name, got, c.want, c.api.objects)
			}
		})
	}
}
