// SPDX-License-Identifier: Apache-2.0

package pod_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose/pod"
	"github.com/muster-project/muster/internal/kube"
)

// podAPI has one NetworkPolicy, and gives a status to the pod that is created.
type podAPI struct {
	selector, status, log string
	refusal               error
}

func (a podAPI) Call(_ context.Context, _ kube.Credentials, c kube.Call) ([]byte, error) {
	switch {
	case c.Method == http.MethodPost:
		return nil, cmp.Or(a.refusal, json.Unmarshal(c.Body, &struct{}{}))
	case strings.Contains(c.Path, "/networkpolicies"):
		return fmt.Appendf(nil, `{"items": [{"metadata": {"name": "deny"}, "spec": {"podSelector": %s}}]}`, cmp.Or(a.selector, `{"matchLabels": {"a": "b"}}`)), nil
	case strings.Contains(c.Path, "/log"):
		return []byte(cmp.Or(a.log, "pause 3.10")), nil
	case strings.Contains(c.Path, "/events"):
		return []byte(`{"items": [{"message": "calico failed"}]}`), nil
	}
	return fmt.Appendf(nil, `{"metadata": {"uid": "u"}, "status": %s}`, a.status), nil
}

func TestObject(t *testing.T) {
	const running = `{"phase": "Running", "podIPs": [{"ip": "10.244.0.2"}]}`
	for name, c := range map[string]struct {
		api  podAPI
		want string
	}{
		"runs":         {podAPI{status: running}, "u [10.244.0.2]"},
		"no log":       {podAPI{status: running, log: "unable to retrieve container logs"}, "pod-logs"},
		"no network":   {podAPI{status: `{"phase": "Pending"}`}, "pod-sandbox: no pod starts here: calico failed"},
		"full node":    {podAPI{status: `{"phase": "Failed", "reason": "OutOfpods", "message": "full"}`}, "pods-untested: no pod was tried: full"},
		"rejected":     {podAPI{status: `{"phase": "Failed", "reason": "Evicted", "message": "DiskPressure"}`}, "pod-sandbox: the test pod has failed: Evicted: DiskPressure"},
		"admission":    {podAPI{refusal: &kube.StatusError{Code: 403}}, "pods-untested"},
		"default deny": {podAPI{selector: "{}", status: running}, "pods-untested: no pod was tried: the NetworkPolicy deny"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, err := pod.NewObject(&host.Host{API: c.api}, kube.Credentials{}).Create(t.Context(), "w-1", "pause")
			got := fmt.Sprint(p.UID, " ", p.Addresses)
			if f := cmp.Or(p.Finding, p.Log); f != nil {
				got = string(f.Fault) + ": " + f.Says
			}
			if err != nil || !strings.HasPrefix(got, c.want) {
				t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
			}
		})
	}
}

// slowAPI has a pod that starts late, and its warnings.
type slowAPI struct {
	runsFrom time.Time
	warnings string
}

func (a slowAPI) Call(ctx context.Context, as kube.Credentials, c kube.Call) ([]byte, error) {
	switch {
	case strings.Contains(c.Path, "/events"):
		return fmt.Appendf(nil, `{"items": [%s]}`, a.warnings), nil
	case time.Now().Before(a.runsFrom):
		return podAPI{status: `{"phase": "Pending"}`}.Call(ctx, as, c)
	}
	return podAPI{status: `{"phase": "Running", "podIPs": [{"ip": "10.244.0.2"}]}`}.Call(ctx, as, c)
}

func TestStartTimeout(t *testing.T) {
	for timeout, starts := range map[time.Duration]bool{0: false, 3 * time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			object := pod.NewObject(&host.Host{API: slowAPI{runsFrom: time.Now().Add(2 * time.Minute)}}, kube.Credentials{})
			object.StartTimeout = timeout
			if p, err := object.Create(t.Context(), "w-1", "pause"); err != nil || (p.Finding == nil) != starts {
				t.Errorf("with %s: got %+v, %v", timeout, p.Finding, err)
			}
		})
	}
}

func TestOnlyRepeatedFailuresOfAMountEndTheWait(t *testing.T) {
	for count, starts := range map[int]bool{1: true, 6: false} {
		synctest.Test(t, func(t *testing.T) {
			api := slowAPI{time.Now().Add(40 * time.Second), fmt.Sprintf(`{"reason": "FailedMount", "message": "no token", "count": %d}`, count)}
			p, err := pod.NewObject(&host.Host{API: api}, kube.Credentials{}).Create(t.Context(), "w-1", "pause")
			if err != nil || (p.Finding == nil) != starts {
				t.Errorf("after %d failures: got %+v, %v", count, p.Finding, err)
			}
		})
	}
}
