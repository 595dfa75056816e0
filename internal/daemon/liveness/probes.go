// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose/cri"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/templates"
)

type probe func(context.Context) error

// probes leaves out the shim, whose restart would end all pods, and the services that have a watchdog of systemd.
func probes() map[string]probe {
	return map[string]probe{
		templates.EtcdService:              answers(etcd.DefaultMetricsURL + "/livez"),
		templates.APIServerService:         answers(fmt.Sprintf("https://127.0.0.1:%d/livez?exclude=etcd", units.APIPort)),
		templates.ControllerManagerService: answers("https://127.0.0.1:10257/healthz"),
		templates.SchedulerService:         answers("https://127.0.0.1:10259/livez"),
		templates.KubeletService:           answers(fmt.Sprintf("http://127.0.0.1:%d/healthz", units.KubeletHealthPort)),
		templates.BalancerService:          rewrites(templates.BalancerStatusPath),
		templates.ImageGuardService:        answers(templates.ImageGuardURL() + "/v2/"),
		templates.ContainerdService: func(ctx context.Context) error {
			_, err := cri.New(templates.ContainerdSocket).Status(ctx)
			return err
		},
	}
}

// answers accepts a refusal too, which only a live server sends.
func answers(url string) probe {
	// The probe sends no secret and uses no data.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, TLSHandshakeTimeout: period}
	return func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		response, err := transport.RoundTrip(request)
		if err != nil {
			return fmt.Errorf("%s: %w", url, err)
		}
		defer response.Body.Close()
		if response.StatusCode >= http.StatusInternalServerError {
			return fmt.Errorf("%s returns %s", url, response.Status)
		}
		_, err = io.Copy(io.Discard, response.Body) // keeps the connection
		return err
	}
}

// rewrites passes if a file has changed since the last probe. A file that was there at the first probe passes too.
func rewrites(path string) probe {
	var last time.Time
	return func(context.Context) error {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		if info.ModTime().Equal(last) {
			return fmt.Errorf("%s is no longer updated", path)
		}
		last = info.ModTime()
		return nil
	}
}
