// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"crypto/tls"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube/kubeconfig"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
)

func TestTheEndOfADrillKeepsTheLoginOfTheLiveCluster(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, caKey := authority(t)
	request := pki.APIServer(pki.APIServerNames("cluster.local"), nil)
	key, err := pki.NewKey()
	check(err)
	csr, err := pki.CSR(key, request)
	check(err)
	request.Validity = time.Minute
	cert, err := pki.Sign(ca, caKey, csr, request, time.Now())
	check(err)
	keyText, err := pki.EncodeKey(key)
	check(err)
	pair, err := tls.X509KeyPair(cert, keyText)
	check(err)
	live := httptest.NewUnstartedServer(nil)
	live.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	live.StartTLS()
	defer live.Close()
	former := httptest.NewTLSServer(nil)
	former.Close()

	kube := Kubeconfig{Path: filepath.Join(t.TempDir(), "config")}
	for name, server := range map[string]string{"demo": live.URL, "demo-drill": "https://127.0.0.2:6443", "former": former.URL} {
		_, err := kubeconfig.Merge(kube.Path, kubeconfig.Entry{Name: name, Server: server, CA: ca}, false)
		check(err)
	}
	c := Cluster{Inventory: inventory.Inventory{Cluster: "demo", API: inventory.API{VIP: []netip.Addr{netip.MustParseAddr("127.0.0.2")}}}}
	check(c.forget(t.Context(), kube, ca))
	if left, err := kubeconfig.Servers(kube.Path, ca); len(left) != 1 || left["demo"] == "" {
		t.Errorf("%v are left, want demo: %v", left, err)
	}
}
