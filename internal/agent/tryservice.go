// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/pod"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/network/netprobe"
)

// tryService tests a Service from this host, and from the network of a test pod or of a running one.
func (a *Agent) tryService(ctx context.Context, aims *service.Aims) (service.Seen, error) {
	if aims == nil {
		return service.Seen{}, errors.New("the request names no Service")
	}
	dials := []netprobe.Dial{(&net.Dialer{}).DialContext}
	if aims.Client != "" {
		dials = append(dials, pod.Dialer(a.Host, aims.Client))
	}
	if !aims.TestPod {
		return service.Probe(ctx, a.Host, *aims, dials...), nil
	}
	p, report := pod.Start(ctx, a.Host, "")
	if p != nil {
		dials = append(dials, p.Dial)
	}
	seen := service.Probe(ctx, a.Host, *aims, dials...)
	seen.NoPod = report.Finding
	if p != nil {
		if err := p.Close(ctx); err != nil {
			seen.NoPod = diagnose.Start(fmt.Sprintf("the test pod or its Service was not deleted: %v", err))
		}
	}
	return seen, nil
}
