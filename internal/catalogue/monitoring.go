// SPDX-License-Identifier: Apache-2.0

package catalogue

import (
	"net"
	"net/mail"
	"net/url"

	"github.com/muster-project/muster/internal/pki/pemcerts"
)

// Monitoring is the add-on that connects to a port of each node.
const Monitoring = "monitoring"

func monitoring() Addon {
	return Addon{
		Name: Monitoring, About: "Prometheus, with alerts for the parts of the cluster by mail and webhook",
		Images:  []Image{{"prometheus", ControlPlanes}, {"alertmanager", ControlPlanes}, {"kube-state-metrics", ControlPlanes}, {"node-exporter", Nodes}},
		Serving: []string{"node-exporter"}, Clients: []string{"monitoring"},
		Options: []Option{
			{Name: "retention", Default: []string{"15d"}, Check: days},
			{Name: "size", Default: []string{"10Gi"}, Check: size},
			{Name: "storageClass", Check: storageClass},
			{Name: "mail", List: true, Check: mailAddress, Needs: []string{"mailServer", "mailFrom"}},
			{Name: "mailServer", Check: server},
			{Name: "mailFrom", Check: mailAddress},
			{Name: "mailUser", Check: anyText},
			{Name: "webhook", Check: address},
			{Name: "watchdog", Check: address},
			{Name: "ca", Check: certificates},
		},
	}
}

func mailAddress(value string) (problem, hint string) {
	if a, err := mail.ParseAddress(value); err != nil || a.Address != value {
		return "is not a mail address", "write it as ops@example.org"
	}
	return "", ""
}

func server(value string) (problem, hint string) {
	if host, port, err := net.SplitHostPort(value); err != nil || host == "" || port == "" {
		return "is not a server with its port", "write it as smtp.example.org:587"
	}
	return "", ""
}

// certificates accepts PEM with certificates and nothing else.
func certificates(value string) (problem, hint string) {
	const want = "write `ca: |`, and below it the lines from -----BEGIN CERTIFICATE----- to -----END CERTIFICATE-----"
	switch n, ok := pemcerts.Count([]byte(value)); {
	case !ok:
		return "contains a PEM block that is not a certificate", want
	case n == 0:
		return "is not a certificate", want
	}
	return "", ""
}

func anyText(string) (problem, hint string) { return "", "" }

// inSecret is the value of an option whose real value is in the Secret monitoring-secrets.
const inSecret = "secret"

// address accepts a URL. Many contain a token, and the inventory is no place for one.
func address(value string) (problem, hint string) {
	if value == inSecret {
		return "", ""
	}
	u, err := url.Parse(value)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return "is not a URL", "write it as https://alerts.example.org/hook, or `secret` if it is in the Secret monitoring-secrets"
	}
	if u.User != nil {
		return "has a password", "write `secret`, and the URL in the Secret monitoring-secrets"
	}
	return "", ""
}
