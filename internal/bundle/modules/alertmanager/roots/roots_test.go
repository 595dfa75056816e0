// SPDX-License-Identifier: Apache-2.0

package roots

import (
	"crypto/x509"
	"encoding/pem"
	"net/http/httptest"
	"testing"
)

func TestPrivateCAIsAdded(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	cert := server.Certificate()
	for private, trusted := range map[string]bool{"": false, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})): true} {
		all, err := pool(private)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := cert.Verify(x509.VerifyOptions{Roots: all}); (err == nil) != trusted {
			t.Errorf("trusted: want %t, got %v", trusted, err)
		}
		if n := len(all.Subjects()); n < 50 { //nolint:staticcheck // deprecated for the pool of the system only
			t.Errorf("%d CAs: Mozilla's are missing", n)
		}
	}
	if _, err := pool("ca.pem"); err == nil {
		t.Error("a text without a certificate is accepted")
	}
}
