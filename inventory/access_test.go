// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
)

const policy = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules:\n- level: Request\n"

// inDir parses an inventory beside some files.
func inDir(t *testing.T, api string, files map[string]string) (inventory.Inventory, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return inventory.ParseIn(strings.NewReader("apiVersion: muster/v1\ncluster: demo\nkubernetes: 1.36.3\napi: "+api+
		"\nhosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}]\n"), dir)
}

func TestFilesBecomePartOfTheInventory(t *testing.T) {
	ca, _, err := pki.NewCA("issuer", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	inv, err := inDir(t, "{audit: p.yaml, oidc: {issuer: https://x, clientID: k, ca: ca.pem}}", map[string]string{"p.yaml": policy, "ca.pem": string(ca)})
	if err != nil {
		t.Fatal(err)
	}
	if inv.API.Audit.Text != policy || inv.API.OIDC.CA.Text != string(ca) || !filepath.IsAbs(inv.API.Audit.Path) {
		t.Errorf("%+v", inv.API)
	}
}

func TestFaultsOfFiles(t *testing.T) {
	for _, test := range []struct{ api, text, want string }{
		{"{audit: f}", "rules: [", "api.audit: f is not an audit policy: "},
		{"{audit: f}", "kind: Policy", "api.audit: f is not an audit policy; "},
		{"{audit: f}", strings.Replace(policy, "Request", "request", 1), `f has the level "request" in rules[0]; levels: None, Metadata`},
		{"{audit: g}", "", "api.audit: open "},
		{"{oidc: {issuer: https://x, clientID: k, ca: f}}", "no PEM", "api.oidc.ca: f has no certificate; "},
		{"{oidc: {issuer: https://x, clientID: k, ca: f}}", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", "f contains a PEM block that is not a certificate"},
	} {
		if _, err := inDir(t, test.api, map[string]string{"f": test.text}); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s with %q: got %v, want %q in it", test.api, test.text, err, test.want)
		}
	}
}
