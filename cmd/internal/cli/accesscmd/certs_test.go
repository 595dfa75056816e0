// SPDX-License-Identifier: Apache-2.0

package accesscmd

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cmd/internal/cli/clitest"
	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/testutil/golden"
)

func TestPrintCertificates(t *testing.T) {
	now := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	one := func(path, ca string, keeper renewal.Keeper, left, life time.Duration, names ...string) renewal.Certificate {
		return renewal.Certificate{Path: path, CA: ca, Keeper: keeper, Names: names, From: now.Add(left - life), Until: now.Add(left)}
	}
	const day, year = 24 * time.Hour, 365 * 24 * time.Hour
	right := inspect.HostCertificates{Host: "cp-1", Report: renewal.Report{Certificates: []renewal.Certificate{
		one("/etc/kubernetes/pki/ca.crt", "kubernetes", renewal.None, 9*year, 10*year, "kubernetes"),
		one("/etc/kubernetes/pki/apiserver.crt", "kubernetes", renewal.Muster, 100*day, year,
			"kube-apiserver", "cp-1", "kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local", "localhost", "10.96.0.1", "192.0.2.1"),
		one("/etc/kubernetes/pki/etcd/peer.crt", "etcd", renewal.Muster, 5*time.Minute, 15*time.Minute, "cp-1"),
		one("/var/lib/kubelet/pki/kubelet-client-current.pem", "kubernetes", renewal.Kubelet, 40*day, year, "system:node:cp-1"),
	}}}
	late := inspect.HostCertificates{Host: "w-1", Report: renewal.Report{
		Certificates: []renewal.Certificate{
			one("/etc/kubernetes/pki/ca.crt", "kubernetes", renewal.None, year/2, 10*year, "kubernetes"),
			one("/etc/kubernetes/pki/flannel.crt", "kubernetes", renewal.Muster, 80*day, year, "system:node:w-1"),
			one("/etc/kubernetes/pki/proxier.crt", "kubernetes", renewal.Muster, -time.Hour, year, "system:kube-proxy"),
		},
		Last: &renewal.Run{Time: now.Add(-time.Hour), Errors: []string{
			"certificate /etc/kubernetes/pki/flannel.crt: sign by the kubernetes CA: no control plane has renewed it", "192.0.2.1:7445: i/o timeout",
		}},
	}}
	silent := inspect.HostCertificates{Host: "w-2", Problem: "no answer within 30s"}
	var out bytes.Buffer
	if err := printCertificates(&out, []inspect.HostCertificates{right, late, silent}, now); err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "certs.golden", out.Bytes())
	clitest.Fits(t, out.String())
	for _, test := range []struct {
		hosts []inspect.HostCertificates
		want  string
	}{
		{[]inspect.HostCertificates{right}, ""},
		{[]inspect.HostCertificates{right, late, silent}, "certificates on w-1 were not renewed"},
		{[]inspect.HostCertificates{right, silent}, "the certificates on w-2 are not known"},
	} {
		err := NotRenewed(test.hosts, now)
		if (err == nil) != (test.want == "") || err != nil && !strings.HasPrefix(err.Error(), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}
}
