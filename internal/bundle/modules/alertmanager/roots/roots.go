// SPDX-License-Identifier: Apache-2.0

// Package roots sets the CAs that Alertmanager trusts, whose image has no file with CAs: Mozilla's, and those in
// the environment variable MUSTER_CA (PEM). The recipe imports it. Alertmanager's own ca_file, and Go's
// SSL_CERT_FILE, would replace Mozilla's: a private mail server and a public watchdog would exclude each other.
package roots

import (
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

func init() {
	all, err := pool(os.Getenv("MUSTER_CA"))
	if err != nil {
		slog.Error("load the CAs", "error", err) // receivers that do not need the missing ones still get alerts
	}
	x509.SetFallbackRoots(all)
}

// pool returns Mozilla's CAs and the private ones, which are PEM or empty. With an error it returns those that it has read.
func pool(private string) (*x509.CertPool, error) {
	all := x509.NewCertPool()
	for root := range bundle.Roots() {
		cert, err := x509.ParseCertificate(root.Certificate)
		if err != nil {
			return all, fmt.Errorf("read Mozilla's CAs: %w", err)
		}
		all.AddCertWithConstraint(cert, root.Constraint)
	}
	if private != "" && !all.AppendCertsFromPEM([]byte(private)) {
		return all, errors.New("MUSTER_CA has no certificate: `muster apply` sets it to the option ca of the add-on monitoring")
	}
	return all, nil
}
