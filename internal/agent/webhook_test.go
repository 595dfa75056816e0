// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
)

// lateWebhook refuses all writes until its pod has started.
type lateWebhook struct {
	kube.API
	starts time.Time
}

func (w lateWebhook) Call(ctx context.Context, as kube.Credentials, c kube.Call) ([]byte, error) {
	if c.Method != http.MethodGet && time.Now().Before(w.starts) {
		return nil, &kube.StatusError{Code: http.StatusInternalServerError, Message: `failed calling webhook "policy"`}
	}
	return w.API.Call(ctx, as, c)
}

func TestStepsWaitForAWebhook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		write := func(value string, after time.Duration) step.Event {
			h.agent.Host.API = lateWebhook{h.API, time.Now().Add(after)}
			events, _ := h.apply(step.Object{Path: kube.SystemConfigMaps, Name: "a", YAML: "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {a: " + value + "}}"})
			return events[len(events)-1]
		}
		for _, value := range []string{"created", "changed"} {
			if e := write(value, 5*time.Minute); e.State != step.Changed {
				t.Errorf("%s: %+v", value, e)
			}
		}
		if e := write("never", time.Hour); e.State != step.Failed || !strings.Contains(e.Remedy, "delete its configuration") {
			t.Errorf("with a dead webhook: %+v", e)
		}
	})
}
