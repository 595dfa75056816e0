// SPDX-License-Identifier: Apache-2.0

// Package oracle_test has the API server's own code read what package templates
// writes. It is a module of its own, because it imports k8s.io/kubernetes.
package oracle_test

import (
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/authorization/cel"
	"k8s.io/apiserver/plugin/pkg/authorizer/webhook"
	"k8s.io/client-go/informers"
	kubeauthorizer "k8s.io/kubernetes/pkg/kubeapiserver/authorizer"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/templates"
)

// server is the authorization of an API server that reads its configuration
// from a folder of the test's.
type server struct {
	authorizer.Authorizer
	dir string
}

// configure writes the configuration as muster does: beside it, then renamed.
func (s server) configure(t testing.TB, revoked pki.Revoked) string {
	t.Helper()
	text, err := templates.Authorization{Revoked: revoked}.Render()
	if err != nil {
		t.Fatal(err)
	}
	webhook, err := templates.NoWebhook{}.Render()
	if err != nil {
		t.Fatal(err)
	}
	path, webhookPath := filepath.Join(s.dir, "authorization.yaml"), filepath.Join(s.dir, "no-webhook.conf")
	text = []byte(strings.ReplaceAll(string(text), templates.NoWebhookPath, webhookPath))
	for name, data := range map[string][]byte{webhookPath: webhook, path + ".new": text} {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
	return path
}

func newServer(t testing.TB, revoked pki.Revoked) server {
	t.Helper()
	s := server{dir: t.TempDir()}
	path := s.configure(t, revoked)
	config, text, err := kubeauthorizer.LoadAndValidateFile(path, cel.NewDefaultCompiler(), nil)
	if err != nil {
		t.Fatal(err)
	}
	s.Authorizer, _, err = kubeauthorizer.Config{
		VersionedInformerFactory:              informers.NewSharedInformerFactory(nil, 0), // never started: no objects
		WebhookRetryBackoff:                   webhook.DefaultRetryBackoff(),
		ReloadFile:                            path,
		AuthorizationConfiguration:            config,
		InitialAuthorizationConfigurationData: text,
	}.New(t.Context(), "test")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// services is a question that every node is allowed.
func services(who user.DefaultInfo) authorizer.Attributes {
	return authorizer.AttributesRecord{User: &who, Verb: "list", APIVersion: "v1", Resource: "services", ResourceRequest: true}
}

// as is the user that the API server takes a certificate for.
func as(r pki.Request, sum string) user.DefaultInfo {
	return user.DefaultInfo{
		Name: r.CommonName, Groups: append(r.Organization, user.AllAuthenticated),
		Extra: map[string][]string{user.CredentialIDKey: {"X509SHA256=" + sum}},
	}
}

var old, young = hex.EncodeToString(make([]byte, 32)), strings.Repeat("0b", 32)

func TestRevokedCredentialsAreRefused(t *testing.T) {
	now := time.Now()
	list := []pki.Revocation{pki.Revoke("w-1", []string{old}, now)}
	removed, replaced := pki.Refused(list, []string{"w-2"}, now), pki.Refused(list, []string{"w-1", "w-2"}, now)
	const allow, deny, other = authorizer.DecisionAllow, authorizer.DecisionDeny, authorizer.DecisionNoOpinion
	for _, c := range []struct {
		name                      string
		who                       user.DefaultInfo
		before, removed, replaced authorizer.Decision
	}{
		{"its kubelet", as(pki.Kubelet("w-1"), old), allow, deny, deny},
		{"its flanneld", as(pki.Flannel("w-1"), old), allow, deny, deny},
		{"its proxier", as(pki.Proxier("w-1"), old), other, deny, deny},
		{"its kubelet with a renewed certificate", as(pki.Kubelet("w-1"), young), allow, deny, allow},
		{"its scheduler, if it was a control plane: all control planes have the same user", as(pki.Scheduler(), old), other, other, other},
		{"another kubelet", as(pki.Kubelet("w-2"), young), allow, allow, allow},
		{"another proxier", as(pki.Proxier("w-2"), young), other, other, other},
		{"a node whose name begins alike", as(pki.Kubelet("w-11"), young), allow, allow, allow},
		{"a person", as(pki.Admin("anna"), young), other, other, other},
		{"the super-admin", as(pki.SuperAdmin(), old), allow, allow, allow},
		{"a user without groups and extra", user.DefaultInfo{Name: "x"}, other, other, other},
		{"nobody", user.DefaultInfo{Name: user.Anonymous, Groups: []string{user.AllUnauthenticated}}, other, other, other},
	} {
		for revoked, want := range map[*pki.Revoked]authorizer.Decision{{}: c.before, &removed: c.removed, &replaced: c.replaced} {
			s := newServer(t, *revoked)
			got, reason, err := s.Authorize(t.Context(), services(c.who))
			if got != want || (err != nil) != (want == deny) {
				t.Errorf("%s, revoked %+v: got %v (%s), %v, want %v", c.name, *revoked, got, reason, err, want)
			}
			if err != nil && !strings.Contains(err.Error(), "no such key") {
				t.Errorf("%s: refused because the webhook does not answer, which takes seconds: %v", c.name, err)
			}
		}
	}
}

func TestRevokedPeopleAreRefused(t *testing.T) {
	now := time.Now()
	list := []pki.Revocation{pki.RevokeLogin(pki.Login{User: "anna", Fingerprint: old}, now), pki.RevokeUser(`b"ert\`, now)}
	for i := range 300 {
		list = append(list, pki.RevokeUser(strings.Repeat("x", 1+i), now))
	}
	revoked := pki.Refused(list, nil, now)
	before := pki.Refused([]pki.Revocation{pki.RevokeUser(`b"ert\`, now.Add(-time.Hour))}, nil, now)
	anna, bert := pki.Admin("anna"), pki.Admin(`b"ert\`)
	s := newServer(t, revoked)
	for name, c := range map[string]struct {
		who     user.DefaultInfo
		refused bool
	}{
		"the revoked certificate":             {as(anna, old), true},
		"another one of that user":            {as(anna, young), false},
		"a revoked user":                      {as(bert, young), true},
		"that user between two revocations":   {as(before.Reissue(bert), young), true},
		"that user with a later certificate":  {as(revoked.Reissue(bert), young), false},
		"that user with a token":              {user.DefaultInfo{Name: bert.CommonName, Extra: map[string][]string{user.CredentialIDKey: {"JTI=1"}}}, false},
		"that name without groups and extras": {user.DefaultInfo{Name: bert.CommonName}, false},
		"a kubelet":                           {as(pki.Kubelet("w-1"), young), false},
	} {
		got, _, err := s.Authorize(t.Context(), services(c.who))
		if (got == authorizer.DecisionDeny) != c.refused || (err != nil) != c.refused {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

// A change of the file counts without a restart, both ways.
func TestRevocationIsReadAgain(t *testing.T) {
	s := newServer(t, pki.Revoked{})
	question := services(as(pki.Kubelet("w-1"), old))
	for _, c := range []struct {
		revoked pki.Revoked
		want    authorizer.Decision
	}{
		{pki.Revoked{Names: []string{"system:node:w-1"}}, authorizer.DecisionDeny},
		{pki.Revoked{Names: []string{"system:node:w-2"}}, authorizer.DecisionAllow},
		{pki.Revoked{Certificates: []string{old}, Reused: []string{"system:node:w-1"}}, authorizer.DecisionDeny},
		{pki.Revoked{}, authorizer.DecisionAllow},
	} {
		s.configure(t, c.revoked)
		for {
			if got, _, _ := s.Authorize(t.Context(), question); got == c.want {
				break
			}
			select {
			case <-t.Context().Done():
				t.Fatalf("%+v was not read", c.revoked)
			case <-time.After(10 * time.Millisecond):
			}
		}
	}
}

// BenchmarkAuthorize is what others pay for the refusals.
func BenchmarkAuthorize(b *testing.B) {
	for _, removed := range []int{0, 1, 100, 20000} {
		b.Run(fmt.Sprintf("removed=%d", removed), func(b *testing.B) {
			var list []pki.Revocation
			for i := range removed {
				list = append(list, pki.Revoke(fmt.Sprintf("old-%d", i), nil, time.Now()))
			}
			s := newServer(b, pki.Refused(list, nil, time.Now()))
			question := services(as(pki.Kubelet("w-1"), young))
			for b.Loop() {
				if got, _, err := s.Authorize(b.Context(), question); got != authorizer.DecisionAllow {
					b.Fatal(got, err)
				}
			}
		})
	}
}
