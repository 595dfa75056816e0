// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health/query"
)

// HostCertificates are the certificates on one host.
type HostCertificates struct {
	Host string `json:"host"`
	renewal.Report
	// Problem is why some or all of them are not known; "" if all are.
	Problem string `json:"problem,omitempty"`
}

// Certificates returns the certificates on the named hosts, in their order.
func (c *Cluster) Certificates(ctx context.Context, hosts []string) []HostCertificates {
	c.Pool.LinkAll(ctx, hosts)
	return certificatesOf(ctx, c.Pool, hosts)
}

func certificatesOf(ctx context.Context, r query.Runner, hosts []string) []HostCertificates {
	all := make([]HostCertificates, len(hosts))
	var asked sync.WaitGroup
	for i, host := range hosts {
		asked.Go(func() {
			report, err := query.Certificates(ctx, r, host)
			all[i] = HostCertificates{Host: host, Report: report}
			if err != nil {
				all[i].Problem = err.Error()
			}
		})
	}
	asked.Wait()
	return all
}

// Late returns the certificates that should have been renewed, or that an administrator
// has to replace soon.
func (h HostCertificates) Late(now time.Time) []renewal.Certificate {
	return slices.DeleteFunc(slices.Clone(h.Certificates), func(c renewal.Certificate) bool { return !c.Late(now) })
}
