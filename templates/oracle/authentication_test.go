// SPDX-License-Identifier: Apache-2.0

package oracle_test

import (
	"crypto"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"gopkg.in/go-jose/go-jose.v2"
	"gopkg.in/go-jose/go-jose.v2/jwt"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/kubernetes/pkg/kubeapiserver/options"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// provider is an OpenID Connect provider with one key.
type provider struct {
	*httptest.Server
	key crypto.Signer
}

func newProvider(t *testing.T) provider {
	t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	p := provider{key: key}
	p.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := any(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "1", Algorithm: "ES256", Use: "sig"}}})
		if r.URL.Path == "/.well-known/openid-configuration" {
			answer = map[string]any{"issuer": p.URL, "jwks_uri": p.URL + "/keys", "id_token_signing_alg_values_supported": []string{"ES256"}}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answer) // the API server reports what is missing
	}))
	t.Cleanup(p.Close)
	return p
}

// token signs an ID token with some claims beside the usual ones.
func (p provider) token(t *testing.T, claims map[string]any) string {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: p.key, KeyID: "1"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]any{"iss": p.URL, "aud": "kubernetes", "exp": time.Now().Add(time.Hour).Unix()}
	for name, value := range claims {
		all[name] = value
	}
	text, err := jwt.Signed(signer).Claims(all).CompactSerialize()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// authentication is that of an API server with a configuration of muster's.
func authentication(t *testing.T, config templates.Authentication) authenticator.Request {
	t.Helper()
	text, err := config.Render()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "authentication.yaml")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	o := options.NewBuiltInAuthenticationOptions().WithAnonymous()
	o.AuthenticationConfigFile = path
	parsed, err := o.ToAuthenticationConfig()
	if err != nil {
		t.Fatal(err)
	}
	auth, _, _, _, err := parsed.New(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return auth
}

// login returns a function that returns the user and the groups of a token with some claims.
func login(t *testing.T, usernameClaim, groupsClaim string) func(claims map[string]any) (string, error) {
	p := newProvider(t)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw})
	auth := authentication(t, templates.Authentication{Issuer: templates.Issuer{
		URL: p.URL, ClientID: "kubernetes", UsernameClaim: usernameClaim, GroupsClaim: groupsClaim, CA: string(ca),
	}})
	return func(claims map[string]any) (string, error) {
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
			r := httptest.NewRequest(http.MethodGet, "/api/v1/pods", nil)
			r.Header.Set("Authorization", "Bearer "+p.token(t, claims))
			switch answer, ok, err := auth.AuthenticateRequest(r); {
			case ok:
				return strings.Join(slices.Concat([]string{answer.User.GetName()}, answer.User.GetGroups()), " "), err
			case !strings.Contains(fmt.Sprint(err), "not initialized"), time.Now().After(deadline): // it asks the provider in the background
				return "", err
			}
		}
	}
}

func TestRecipesOfTheManual(t *testing.T) {
	manual, err := os.ReadFile("../../docs/security.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ issuer, claims, want string }{
		{"accounts.google.com", `{"sub": "1076", "hd": "example.org", "email": "alice@example.org", "email_verified": true}`, "alice@example.org"},
		{"login.microsoftonline.com", `{"oid": "5c3f-01", "email": "bob@example.org", "roles": ["dev"], "_claim_names": {"groups": "src1"},
			"_claim_sources": {"src1": {"endpoint": "https://graph.invalid/getMemberObjects"}}}`, "5c3f-01 dev"},
		{"keycloak", `{"preferred_username": "alice", "email": "alice@example.org", "email_verified": false, "groups": ["dev"]}`, "alice dev"},
	} {
		recipe := regexp.MustCompile(`api:\n  oidc: {issuer: https://` + c.issuer + `.*`).Find(manual)
		inv, err := inventory.ParseStored(fmt.Appendf(nil, "apiVersion: muster/v1\ncluster: a\nkubernetes: 1.37.3\nhosts: [{name: a, address: 192.0.2.1, roles: [control-plane, etcd]}]\n%s", recipe))
		var claims map[string]any
		if err := errors.Join(err, json.Unmarshal([]byte(c.claims), &claims)); err != nil {
			t.Fatal(err)
		}
		o := inv.API.OIDC
		if got, err := login(t, o.UsernameClaim, o.GroupsClaim)(claims); got != c.want+" system:authenticated" || o.Warning() != "" {
			t.Errorf("%s: got %q, %v, want %q; warning %q", c.issuer, got, err, c.want, o.Warning())
		}
	}
}

func TestPeopleLogInThroughProvider(t *testing.T) {
	ask := login(t, "email", "groups")
	for _, c := range []struct {
		claims map[string]any
		want   string // user and groups; empty: refused
	}{
		{map[string]any{"email": "alice@example.org", "groups": []string{"dev", "ops"}}, "alice@example.org dev ops system:authenticated"},
		{map[string]any{"email": "alice@example.org"}, "alice@example.org system:authenticated"},
		{map[string]any{"email": "alice@example.org", "email_verified": false}, ""},
		{map[string]any{"email": "alice@example.org", "aud": "another"}, ""},
		{map[string]any{"sub": "alice"}, ""},
		{map[string]any{"email": "system:admin"}, ""},
		{map[string]any{"email": pki.UserKubeletClient}, ""},
		{map[string]any{"email": "alice@example.org", "groups": []string{"dev", pki.GroupMasters}}, ""},
		{map[string]any{"email": "alice@example.org", "groups": []string{pki.GroupAdmins}}, ""},
	} {
		if got, err := ask(c.claims); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%v: got %q, %v, want %q", c.claims, got, err, c.want)
		}
	}
}

// Without credentials only the health checks answer.
func TestAnonymousRequests(t *testing.T) {
	auth := authentication(t, templates.Authentication{})
	for path, want := range map[string]bool{"/livez": true, "/readyz": true, "/healthz": true, "/api": false, "/version": false, "/readyz/etcd": false} {
		if _, ok, err := auth.AuthenticateRequest(httptest.NewRequest(http.MethodGet, path, nil)); ok != want || err != nil {
			t.Errorf("%s: %t, %v", path, ok, err)
		}
	}
}
