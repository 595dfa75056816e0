// SPDX-License-Identifier: Apache-2.0

package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// write creates a file below a directory.
func write(t *testing.T, dir, name, content string) {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// issued is a certificate with its key.
type issued struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// issue signs a certificate; without a CA it is one.
func issue(t *testing.T, name string, ca *issued) issued {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotBefore: time.Unix(1_700_000_000, 0), NotAfter: time.Unix(4_000_000_000, 0),
		DNSNames: []string{name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}, BasicConstraintsValid: true, IsCA: ca == nil,
	}
	signer := issued{template, key}
	if ca != nil {
		signer = *ca
	}
	der, err := x509.CreateCertificate(rand.Reader, template, signer.cert, key.Public(), signer.key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return issued{cert, key}
}

func (i issued) pem(t *testing.T) (cert, key string) {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(i.key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.cert.Raw})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

func TestServices(t *testing.T) {
	host := t.TempDir()
	const groups = "sys/fs/cgroup/system.slice/"
	for _, name := range []string{"flanneld", "kube-scheduler", "muster-shim"} {
		write(t, host, "etc/systemd/system/"+name+".service", "[Unit]")
	}
	write(t, host, groups+"flanneld.service/cgroup.events", "populated 1\nfrozen 0\n")
	write(t, host, groups+"kube-scheduler.service/cgroup.events", "populated 0\nfrozen 0\n")
	write(t, host, "run/muster/reconciler.json", `{"checked": "2027-01-15T08:00:00Z", "strayPods": 2, "repairs": {"routes": 3}, "last": {"part": "routes"}, "errors": {"bridge": "exists"}}`)
	write(t, host, "run/muster/renewal.json", `{"time": "2027-01-15T08:00:00Z", "errors": ["a", "b"]}`)
	write(t, host, "run/muster/pools.json", `{"Pools": {"batch": {"Size": 3, "Ready": 2, "Problems": 1}}}`)
	ca, _ := issue(t, "kubernetes", nil).pem(t)
	write(t, host, "etc/kubernetes/pki/ca.crt", ca)
	write(t, host, "run/muster-backup/metrics.prom", "# HELP muster_backups Number.\n# TYPE muster_backups gauge\nmuster_backups 8\n")
	want := `
muster_backups 8
muster_certificate_not_after_timestamp_seconds{ca="true",path="/etc/kubernetes/pki/ca.crt"} 4e+09
muster_certificate_not_before_timestamp_seconds{ca="true",path="/etc/kubernetes/pki/ca.crt"} 1.7e+09
muster_pool_problems{pool="batch"} 1
muster_pool_ready_members{pool="batch"} 2
muster_pool_size{pool="batch"} 3
muster_reconciler_checked_timestamp_seconds 1.8e+09
muster_reconciler_errors 1
muster_reconciler_repairs{part="routes"} 3
muster_reconciler_stray_pods 2
muster_renewal_errors 2
muster_renewal_timestamp_seconds 1.8e+09
muster_service_running{service="flanneld"} 1
muster_service_running{service="kube-scheduler"} 0
muster_services_readable 1
`
	if got := exposed(t, host); got != want[1:] {
		t.Errorf("got\n%s\nwant\n%s", got, want[1:])
	}
	write(t, host, "etc/systemd/system/multi-user.target.wants/muster-shim.service", "[Unit]")
	if got := exposed(t, host); !strings.Contains(got, `muster_service_running{service="muster-shim"} 0`) {
		t.Errorf("with the shim enabled: %s", got)
	}
	write(t, host, "run/muster/renewal.json", "{")
	if got := exposed(t, host); !strings.Contains(got, "muster_services_readable 0\n") || !strings.Contains(got, "muster_reconciler_errors 1\n") {
		t.Errorf("with a damaged file: %s", got)
	}
	if got := exposed(t, t.TempDir()); got != "muster_services_readable 1\n" {
		t.Errorf("on another host: %s", got)
	}
}

// exposed returns the metrics of a host without comments.
func exposed(t *testing.T, host string) string {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(services(host))
	response := httptest.NewRecorder()
	promhttp.HandlerFor(prometheus.Gatherers{registry, prometheus.GathererFunc(services(host).backups)}, promhttp.HandlerOpts{}).ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/", nil))
	var lines []string
	for line := range strings.Lines(response.Body.String()) {
		if !strings.HasPrefix(line, "#") {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}

// Only the named client of the CA gets metrics, those of other servers too.
func TestAuthentication(t *testing.T) {
	etcd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Host+r.URL.Path) }))
	defer etcd.Close()
	relayed, err := relay(etcd.URL + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	ca, dir := issue(t, "ca", nil), t.TempDir()
	cert, key := issue(t, "node", &ca).pem(t)
	authority, _ := ca.pem(t)
	files := tlsFiles{filepath.Join(dir, "crt"), filepath.Join(dir, "key"), filepath.Join(dir, "ca")}
	write(t, dir, "crt", cert)
	write(t, dir, "key", key)
	write(t, dir, "ca", authority)
	server := httptest.NewUnstartedServer(authenticated("prometheus", relayed))
	server.TLS = &tls.Config{GetConfigForClient: files.config}
	server.StartTLS()
	defer server.Close()

	other := issue(t, "ca", nil)
	prometheus, guest, stranger := issue(t, "prometheus", &ca), issue(t, "guest", &ca), issue(t, "prometheus", &other)
	for _, test := range []struct {
		path   string
		client *issued
		want   string
	}{
		{"/etcd", &prometheus, "200 " + strings.TrimPrefix(etcd.URL, "http://") + "/metrics"},
		{"/etcd", &guest, "403 this client may not read metrics\n"},
		{"/etcd", &stranger, "refused"},
		{"/etcd", nil, "401 a client certificate is required\n"},
		{"/healthz", nil, "200 ok\n"},
	} {
		if got := get(t, server.URL+test.path, ca, test.client); got != test.want {
			t.Errorf("%s: got %q, want %q", test.path, got, test.want)
		}
	}
	etcd.Close()
	if got := get(t, server.URL+"/etcd", ca, &prometheus); got != "502 " {
		t.Errorf("without etcd: %q", got)
	}
}

// get returns the status and the body of a response, or that the connection was refused.
func get(t *testing.T, url string, ca issued, client *issued) string {
	t.Helper()
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "node"}
	config.RootCAs.AddCert(ca.cert)
	if client != nil {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &tls.Certificate{Certificate: [][]byte{client.cert.Raw}, PrivateKey: client.key}, nil
		}
	}
	response, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}).Get(url)
	if err != nil {
		return "refused"
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.Status[:4] + string(body)
}
