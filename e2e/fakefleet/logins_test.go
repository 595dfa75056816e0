// SPDX-License-Identifier: Apache-2.0

package fakefleet_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/access"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/templates"
)

// logins is a cluster with three control planes, and the operator's kubeconfig.
type logins struct {
	*fakefleet.Fleet
	*cluster.Cluster
	t    *testing.T
	kube cluster.Kubeconfig
}

func newLogins(t *testing.T) logins {
	f, err := fakefleet.Start(fakefleet.Options{Dir: fakefleet.TempDir(t), ControlPlanes: 3})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	for _, variable := range f.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	l := logins{Fleet: f, t: t, kube: cluster.Kubeconfig{Path: filepath.Join(t.TempDir(), "config")}}
	l.Cluster, err = cluster.Open(f.InventoryPath(), cluster.Options{Events: func(cluster.Event) {}})
	l.must(err)
	t.Cleanup(func() { l.Cluster.Close() })
	_, err = l.Init(t.Context())
	l.must(err)
	return l
}

func (l logins) access() *access.Cluster {
	return &access.Cluster{Inventory: l.Inventory, Pool: l.Pool, Warn: func(string) {}}
}

func (l logins) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l logins) issue(user string) pki.Login {
	request, err := pki.Person(user, []string{"dev"}, time.Hour)
	l.must(err)
	entry, err := l.access().Login(l.t.Context(), user, request, nil)
	l.must(err)
	login, err := pki.ParseLogin(entry.Cert)
	l.must(err)
	return login
}

// revoked returns whether each listed login is revoked, by its ID.
func (l logins) revoked() map[string]bool {
	all, err := l.access().Logins(l.t.Context())
	l.must(err)
	revoked := map[string]bool{}
	for _, login := range all {
		revoked[login.ID] = login.Revoked
	}
	return revoked
}

func TestRevokedLoginsStayRevoked(t *testing.T) {
	l := newLogins(t)
	ctx := t.Context()
	lost, kept, bob := l.issue("alice"), l.issue("alice"), l.issue("bob")
	if _, err := l.Revoke(ctx, []string{"alcie"}); !errors.Is(err, cluster.ErrNotConfirmed) {
		t.Errorf("a mistyped name: %v", err)
	}
	if _, err := l.Revoke(ctx, []string{"system:kube-scheduler"}); !errors.Is(err, cluster.ErrNothingChanged) {
		t.Errorf("the name of a program: %v", err)
	}
	_, err := l.Revoke(ctx, []string{lost.ID(), "bob"})
	l.must(err)
	later := l.issue("bob")
	want := map[string]bool{lost.ID(): true, kept.ID(): false, bob.ID(): true, later.ID(): false}
	if got := l.revoked(); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if r, err := l.Apply(ctx, cluster.ApplyOptions{}); err != nil || r.Report.Changed > 0 {
		t.Errorf("apply has changed %d steps: %v", r.Report.Changed, err)
	}
	for _, m := range l.Machines {
		rules, err := os.ReadFile(m.Root + templates.AuthorizationPath)
		if text := string(rules); err != nil || !strings.Contains(text, lost.ID()) || !strings.Contains(text, "bob") || strings.Contains(text, kept.ID()) {
			t.Errorf("%s has the rules %s: %v", m.Name, rules, err)
		}
	}
}

func TestAdministratorReplacesARevokedCertificate(t *testing.T) {
	l := newLogins(t)
	merge := func(ctx context.Context) bool {
		_, changed, err := l.MergeKubeconfig(ctx, l.kube)
		l.must(err)
		return changed
	}
	merge(t.Context())
	first, err := l.access().Logins(t.Context())
	if err != nil || len(first) != 1 || merge(t.Context()) {
		t.Fatalf("the first certificate is not listed, or not kept: %v, %v", first, err)
	}
	for _, name := range []string{first[0].ID, hostconn.Name(), hostconn.Name()} {
		_, err := l.Revoke(t.Context(), []string{name})
		l.must(err)
		if !merge(t.Context()) || merge(t.Context()) {
			t.Errorf("after the revocation of %s, the certificate is not replaced exactly once", name)
		}
	}
	if got := fmt.Sprint(l.revoked()); strings.Count(got, "true") != 3 || strings.Count(got, "false") != 1 {
		t.Errorf("got %s", got)
	}
}

func TestNoLastingCertificateWithoutARecord(t *testing.T) {
	l := newLogins(t)
	l.Machines[1].PowerOff()
	l.Machines[2].PowerOff()
	request, err := pki.Person("alice", nil, time.Hour)
	l.must(err)
	if entry, err := l.access().Login(t.Context(), "alice", request, nil); err == nil || entry.Cert != nil {
		t.Errorf("a person gets a certificate: %v", err)
	}
	entry, err := l.access().Credentials(t.Context(), "", "demo")
	l.must(err)
	if login, err := pki.ParseLogin(entry.Cert); err != nil || login.Until.Sub(login.Issued) > time.Hour {
		t.Errorf("an administrator gets %+v, %v", login, err)
	}
}
