// SPDX-License-Identifier: Apache-2.0

package health

import (
	"time"

	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health/diagnose"
)

// addCertificates adds when a host's first certificate expires, and what is wrong with their renewal.
func (h *Host) addCertificates(report renewal.Report) {
	for _, c := range report.Certificates {
		if c.Keeper != renewal.None && (h.CertificateEnds == nil || c.Until.Before(*h.CertificateEnds)) {
			h.CertificateEnds = &c.Until
		}
	}
	if report.Last != nil && len(report.Last.Errors) > 0 {
		h.found(diagnose.NotRenewed(report.Last.Errors))
	}
	var files []string
	var end, now = time.Time{}, time.Now()
	for _, c := range report.Certificates {
		if !c.Late(now) {
			continue
		}
		files = append(files, c.Path)
		if end.IsZero() || c.Until.Before(end) {
			end = c.Until
		}
	}
	if len(files) > 0 {
		h.found(diagnose.Ending(files, end, now))
	}
}
