// SPDX-License-Identifier: Apache-2.0

package renewal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
)

// Plan is what a host renews by itself: the content of templates.RenewalPath.
type Plan struct {
	Host string `json:"host"`
	// Signers are those of the control planes when the file was written; none on a control
	// plane.
	Signers []netip.AddrPort `json:"signers,omitempty"`
	// Steps are the host's steps of type step.Certificate, then step.Unit for the services
	// that read one of these only when they start, and others that follow a renewal.
	Steps step.List `json:"steps"`
}

// Renewer renews the certificates of a host.
type Renewer struct {
	Host *host.Host
	Plan Plan
	Logf func(format string, args ...any)
}

// Run renews the certificates that are due, and restarts the services that do not notice.
// An error of one certificate does not keep the others from being renewed. The error
// joins those of all.
func (r Renewer) Run(ctx context.Context) error {
	own := r.Host.WithAPI(kube.RetryingAPI{API: r.Host.API})
	own.Upstream = upstream{r.Host, r.Plan.Host, r.Plan.Signers}
	r.Host = own
	var errs []error
	for _, s := range r.Plan.Steps {
		var err error
		switch s := s.(type) {
		case certstep.Certificate:
			err = r.certificate(ctx, s)
		case step.Unit:
			err = r.unit(ctx, s)
		default:
			r.follow(ctx, s)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", s, err))
		}
	}
	return errors.Join(errs...)
}

// certificate renews one certificate if it is due. One that is missing belongs to a
// service that is being installed.
func (r Renewer) certificate(ctx context.Context, c certstep.Certificate) error {
	cert, err := os.ReadFile(r.Host.Path(c.CertPath))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := c.Tidy(r.Host); err != nil {
		return err
	}
	why := pki.Fresh(cert, r.Host.Now())
	if why == nil {
		return nil
	}
	for _, s := range r.Plan.Steps {
		if u, ok := s.(step.Unit); ok && slices.Contains(u.Inputs, c.CertPath) {
			if err := r.Host.WriteFile(mark(u), 0o644, "", strings.NewReader("")); err != nil {
				return err
			}
		}
	}
	if err := c.Do(ctx, r.Host); err != nil {
		return err
	}
	r.Logf("%s is renewed: the previous one %v", c, why)
	return nil
}

// mark is a file that exists from before a certificate of a service is renewed until the
// service was restarted. A reboot deletes it.
func mark(u step.Unit) string { return "/run/muster/renewed/" + u.Name }

// unit restarts a service that runs with a certificate that was renewed. Other changes of
// its inputs are left to the operator, who restarts one host after the other.
func (r Renewer) unit(ctx context.Context, u step.Unit) error {
	if _, err := os.Stat(r.Host.Path(mark(u))); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	restarts, err := u.Restarts(ctx, r.Host, nil)
	if err == nil && restarts {
		r.Logf("%s is restarted, because it reads its certificate only at startup", u.Name)
		err = u.Do(ctx, r.Host)
	}
	if err != nil {
		return err
	}
	return os.Remove(r.Host.Path(mark(u)))
}

// follow executes a step that records the new certificates in the cluster. That can wait
// for the next run, so its error is only logged.
func (r Renewer) follow(ctx context.Context, s step.Step) {
	done, err := s.Done(ctx, r.Host)
	if err == nil && !done {
		err = s.Do(ctx, r.Host)
	}
	if err != nil {
		r.Logf("%s: %v; the next run tries it again", s, err)
	}
}
