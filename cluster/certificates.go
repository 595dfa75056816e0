// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/agent/renewal"
	"github.com/muster-project/muster/diagnose"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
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

func certificatesOf(ctx context.Context, r Runner, hosts []string) []HostCertificates {
	all := make([]HostCertificates, len(hosts))
	var asked sync.WaitGroup
	for i, host := range hosts {
		asked.Go(func() {
			report, err := certificatesOn(ctx, r, host)
			all[i] = HostCertificates{Host: host, Report: report}
			if err != nil {
				all[i].Problem = err.Error()
			}
		})
	}
	asked.Wait()
	return all
}

// certificatesOn returns the certificates on a host. There may be some beside an error.
func certificatesOn(ctx context.Context, r Runner, host string) (renewal.Report, error) {
	report := renewal.Report{Certificates: []renewal.Certificate{}}
	err := fromNode(ctx, r, host, "certificates", &report)
	return report, err
}

// fromNode runs a command of a host's muster-node that prints JSON, and decodes it into v.
// It may have printed something beside an error.
func fromNode(ctx context.Context, r Runner, host, command string, v any) error {
	ctx, cancel := context.WithTimeoutCause(ctx, askTime, fmt.Errorf("no answer within %s", askTime))
	defer cancel()
	out, err := r.Run(ctx, host, templates.BinDir+"/muster-node", command)
	var exit *remote.ExitError
	switch {
	case len(out) > 0:
		return errors.Join(err, json.Unmarshal(out, v))
	case errors.As(err, &exit) && exit.Code == commandNotFound:
		return errors.New("there is no cluster on it")
	case errors.As(err, &exit):
		return errors.New("its muster-node is of an earlier release: run `muster apply`")
	}
	return err
}

// Late returns the certificates that should have been renewed, or that an administrator
// has to replace soon.
func (h HostCertificates) Late(now time.Time) []renewal.Certificate {
	return slices.DeleteFunc(slices.Clone(h.Certificates), func(c renewal.Certificate) bool { return !c.Late(now) })
}

// addCertificates adds when a host's first certificate expires, and what is wrong with their renewal.
func (h *Host) addCertificates(report renewal.Report) {
	for _, c := range report.Certificates {
		if c.Keeper == renewal.Muster && (h.CertificateEnds == nil || c.Until.Before(*h.CertificateEnds)) {
			h.CertificateEnds = &c.Until
		}
	}
	if report.Last != nil && len(report.Last.Errors) > 0 {
		h.found(diagnose.NotRenewed(report.Last.Errors))
	}
	var files []string
	var end, now = time.Time{}, time.Now()
	for _, c := range (HostCertificates{Report: report}).Late(now) {
		files = append(files, c.Path)
		if end.IsZero() || c.Until.Before(end) {
			end = c.Until
		}
	}
	if len(files) > 0 {
		h.found(diagnose.Ending(files, end, now))
	}
}
