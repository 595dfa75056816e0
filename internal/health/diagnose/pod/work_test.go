// SPDX-License-Identifier: Apache-2.0

package pod_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose/pod"
	"github.com/muster-project/muster/internal/kube"
)

// workAPI refuses to create objects whose path has one text, and gives no status to those with another.
type workAPI struct {
	refuses, idle string
	unschedulable string // the scheduler's reason
	refusal       kube.StatusError
	objects       map[string]bool
}

func (a workAPI) Call(_ context.Context, _ kube.Credentials, c kube.Call) ([]byte, error) {
	has := func(text string) bool { return text != "" && strings.Contains(c.Path, text) }
	switch {
	case has("subjectaccessreviews"):
		return fmt.Appendf(nil, `{"status": {"allowed": %t}}`, !has(a.refuses)), nil
	case (c.Method == http.MethodPost || c.Method == http.MethodPatch) && has(a.refuses):
		return nil, &a.refusal
	case c.Method == http.MethodPost && !has("dryRun"):
		var object struct{ Metadata struct{ Name string } }
		err := json.Unmarshal(c.Body, &object)
		a.objects[c.Path+"/"+object.Metadata.Name] = true
		return nil, err
	case c.Method == http.MethodDelete:
		delete(a.objects, c.Path)
	case a.objects[c.Path] && has("pods") && a.unschedulable != "":
		return fmt.Appendf(nil, `{"status": {"conditions": [{"reason": "Unschedulable", "message": %q}]}}`, a.unschedulable), nil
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
		"healthy":            {},
		"policy for users":   {workAPI{refuses: "default", refusal: kube.StatusError{Code: 403}}, nil},
		"policy for all":     {workAPI{refuses: "pods", refusal: kube.StatusError{Code: 400}}, []string{"work-untested"}},
		"dead webhook":       {workAPI{refuses: "pods", refusal: kube.StatusError{Code: 500, Message: `failed calling webhook "x"`}}, []string{"webhook-down"}},
		"webhook for Leases": {workAPI{refuses: "leases", idle: "replicasets", refusal: kube.StatusError{Code: 500, Message: `failed calling webhook "x"`}}, []string{"webhook-down Leases", "program-idle"}},
		"no writes":          {workAPI{refuses: "kube-system", refusal: kube.StatusError{Code: 500}}, []string{"writes-fail", "writes-fail"}},
		"no admins":          {workAPI{refuses: "reviews"}, []string{"admins-denied"}},
		"full nodes":         {workAPI{unschedulable: "0/3 nodes are available: 3 Too many pods."}, nil},
		"no node allowed":    {workAPI{unschedulable: "3 node(s) didn't match scheduler-enforced node affinity."}, []string{"program-idle kube-scheduler"}},
		"no controllers":     {workAPI{idle: "replicasets"}, []string{"program-idle"}},
		"no scheduler":       {workAPI{idle: "pods"}, []string{"program-idle"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.api.objects = map[string]bool{}
			var got []string
			for _, f := range pod.TryWork(t.Context(), &host.Host{API: c.api, Now: time.Now}, kube.Credentials{}) {
				got = append(got, strings.TrimSpace(string(f.Fault)+" "+f.Subject))
			}
			if !slices.Equal(got, c.want) || len(c.api.objects) > 0 {
				t.Errorf("%s: found %q, want %q; left %v", name, got, c.want, c.api.objects)
			}
		})
	}
}

// slowScheduler never writes the status of the first pods, and writes that of the others after a delay.
type slowScheduler struct {
	workAPI
	lost, quota int // numbers of pods; a quota of 0 is none
	delay       time.Duration
	created     []createdPod
}

type createdPod struct {
	body string
	at   time.Time
}

func (s *slowScheduler) Call(ctx context.Context, as kube.Credentials, c kube.Call) ([]byte, error) {
	_, name, isPod := strings.Cut(c.Path, "/kube-system/pods")
	switch {
	case isPod && c.Method == http.MethodPost && s.quota > 0 && len(s.created) >= s.quota:
		return nil, &kube.StatusError{Code: http.StatusForbidden}
	case isPod && c.Method == http.MethodPost:
		s.created = append(s.created, createdPod{string(c.Body), time.Now()})
	case isPod && c.Method == http.MethodGet:
		i := slices.IndexFunc(s.created, func(p createdPod) bool { return strings.Contains(p.body, strings.TrimPrefix(name, "/")) })
		if i < s.lost || time.Since(s.created[i].at) < s.delay {
			return []byte("{}"), nil
		}
	}
	return s.workAPI.Call(ctx, as, c)
}

// A scheduler that loses a write, or is slow, is not idle.
func TestTryWorkSlowScheduler(t *testing.T) {
	for name, c := range map[string]struct {
		api  slowScheduler
		idle bool
		pods int
	}{
		"prompt":                {pods: 1},
		"one write lost":        {api: slowScheduler{lost: 1}, pods: 2},
		"two writes lost":       {api: slowScheduler{lost: 2}, pods: 3},
		"all writes lost":       {api: slowScheduler{lost: 10}, pods: 3, idle: true},
		"slow":                  {api: slowScheduler{delay: 40 * time.Second}, pods: 3},
		"slow, room for a pod":  {api: slowScheduler{delay: 40 * time.Second, quota: 1}, pods: 1},
		"slower than the limit": {api: slowScheduler{delay: 50 * time.Second}, pods: 3, idle: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.api.objects = map[string]bool{}
			found := pod.TryWork(t.Context(), &host.Host{API: &c.api, Now: time.Now}, kube.Credentials{})
			if idle := len(found) > 0; idle != c.idle || len(c.api.created) != c.pods || len(c.api.objects) > 0 {
				t.Errorf("%s: found %v with %d pods, want idle %t with %d; left %v", name, found, len(c.api.created), c.idle, c.pods, c.api.objects)
			}
		})
	}
}
