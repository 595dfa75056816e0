// SPDX-License-Identifier: Apache-2.0

package renewal_test

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/templates"
)

// cluster is a control plane that serves over TLS on the loopback address, and a host
// without CA keys.
type cluster struct {
	t            *testing.T
	signer, host *steptest.World
	at           netip.AddrPort
	revoked      []pki.Revocation // that the API server returns

	mu  sync.Mutex
	log []string
}

func leaf(r pki.Request) certstep.Certificate {
	in := func(file string) string { return path.Join(templates.PKIDir, file) }
	return certstep.Certificate{Request: r, CertPath: in(r.CertFile()), KeyPath: in(r.KeyFile()), CAPath: in(r.CA.CertFile())}
}

func start(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{t: t, signer: steptest.New(t), host: steptest.New(t)}
	c.host.Host.Upstream = c.signer.Upstream // an operator installs both hosts
	for _, ca := range pki.CAs() {
		cert, err1 := c.signer.Upstream.Authority(t.Context(), ca)
		key, err2 := c.signer.Upstream.SharedKey(t.Context(), ca)
		if err1 != nil || err2 != nil {
			t.Fatal(err1, err2)
		}
		c.signer.Write(leaf(pki.Request{CA: ca}).CAPath, 0o644, string(cert))
		c.signer.Write(path.Join(templates.PKIDir, ca.KeyFile()), 0o600, string(key))
		c.host.Write(leaf(pki.Request{CA: ca}).CAPath, 0o644, string(cert))
	}
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c.at = netip.MustParseAddrPort(l.Addr().String())
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	signer := renewal.Signer{Host: c.signer.Host, Logf: c.logf, RevocationsOf: func(context.Context, string) ([]pki.Revocation, error) { return c.revoked, nil }}
	go func() { ended <- signer.Serve(ctx, l) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return c
}

func (c *cluster) logf(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.log = append(c.log, format)
	c.t.Logf(format, args...)
}

// allow writes the file by which the control plane signs for a host.
func (c *cluster) allow(name string, since time.Time, requests ...pki.Request) {
	c.t.Helper()
	data, err := templates.SignerHost{Since: since, Certificates: requests}.Render()
	if err != nil {
		c.t.Fatal(err)
	}
	c.signer.Write(templates.SignerHostPath(name), 0o644, string(data))
}

func do(t *testing.T, w *steptest.World, s step.Step) {
	t.Helper()
	if err := s.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
}

// later sets the clocks of both hosts.
func (c *cluster) later(d time.Duration) {
	c.signer.Clock, c.host.Clock = c.signer.Clock.Add(d), c.host.Clock.Add(d)
}

func (c *cluster) renew(name string, steps ...step.Step) error {
	c.t.Helper()
	return renewal.Renewer{Host: c.host.Host, Logf: c.logf, Plan: renewal.Plan{
		Host: name, Signers: []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:1"), c.at}, Steps: steps,
	}}.Run(c.t.Context())
}

// A host with only etcd and a worker renew their certificates for years, each at the end
// of its life and with a new key, and only the services restart that have to.
func TestHostsRenewTheirCertificates(t *testing.T) {
	c := start(t)
	certificates := []certstep.Certificate{
		leaf(pki.EtcdServer("db-1", netip.MustParseAddr("192.0.2.3"))), leaf(pki.EtcdHealthClient("db-1")), leaf(pki.Flannel("db-1")), leaf(pki.Balancer("db-1")),
	}
	var steps step.List
	var requests []pki.Request
	for _, one := range certificates {
		do(t, c.host, one)
		steps, requests = append(steps, one), append(requests, one.Request)
	}
	c.allow("db-1", time.Time{}, requests...)
	flanneld := step.Unit{Name: "flanneld.service", Inputs: []string{leaf(pki.Flannel("")).CertPath}}
	other := step.Unit{Name: "other.service", Inputs: []string{"/etc/other.conf"}}
	c.host.Write("/etc/other.conf", 0o644, "a")
	for _, u := range []step.Unit{flanneld, other} {
		c.host.Write("/etc/systemd/system/"+u.Name, 0o644, "[Service]\n")
		do(t, c.host, u)
		steps = append(steps, u)
	}
	c.host.Write("/etc/other.conf", 0o644, "b") // an operator is about to restart it
	renewals := 0
	for range 365 {
		c.later(3 * 24 * time.Hour)
		before := c.host.Read(certificates[0].KeyPath)
		if err := c.renew("db-1", steps...); err != nil {
			t.Fatal(err)
		}
		for _, one := range certificates {
			if done, err := one.Done(t.Context(), c.host.Host); !done || err != nil {
				t.Fatalf("%s: %s: %t, %v", c.host.Clock, one, done, err)
			}
		}
		if c.host.Read(certificates[0].KeyPath) != before {
			renewals++
		}
	}
	if renewals != 4 {
		t.Errorf("%d renewals in three years", renewals)
	}
	if got := c.host.Units.Restarts; got[flanneld.Name] != 1+renewals || got[other.Name] != 1 {
		t.Errorf("%d renewals, started %v", renewals, got)
	}
	if done, err := flanneld.Done(t.Context(), c.host.Host); !done || err != nil {
		t.Errorf("the next apply restarts flanneld again: %t, %v", done, err)
	}
}

// TestRefusals has what a signer must not sign, for a client that has its own idea of what
// it may renew.
func TestRefusals(t *testing.T) {
	own, peer := pki.Flannel("w-1"), pki.EtcdPeer("w-1", netip.MustParseAddr("192.0.2.3"))
	changed := func(r pki.Request, change func(*pki.Request)) pki.Request { change(&r); return r }
	const aged = pki.LeafValidity * 3 / 4
	for name, test := range map[string]struct {
		has, wants pki.Request      // own if empty
		host       string           // w-1 if empty
		before     func(c *cluster) // before the certificate is issued
		after      func(c *cluster) // when it is due for renewal
		want       string           // "" is signed
	}{
		"nothing": {},
		"a shorter validity": {has: changed(own, func(r *pki.Request) { r.Validity /= 2 }), wants: changed(own, func(r *pki.Request) { r.Validity /= 2 }),
			after: func(c *cluster) { c.later(pki.LeafValidity*2/5 - aged) }},
		"a longer validity": {wants: changed(own, func(r *pki.Request) { r.Validity *= 2 })},
		"nothing, of etcd":  {has: peer, wants: peer},
		"expired":           {after: func(c *cluster) { c.later(pki.LeafValidity) }, want: "it has expired"},
		"expired by the signer's clock": {after: func(c *cluster) {
			c.later(pki.LeafValidity - aged - time.Minute)
			c.signer.Clock = c.signer.Clock.Add(3 * time.Minute)
		}, want: "expired certificate"},
		"other names": {wants: changed(own, func(r *pki.Request) { r.Organization = []string{pki.GroupMasters} }),
			want: "asks for organizations system:masters beyond the allowed"},
		"another certificate of the host": {wants: changed(pki.Balancer("w-1"), func(r *pki.Request) { r.Name = own.Name }),
			want: `asks for common name "muster:balancer:w-1"`},
		"another host's":       {host: "w-2", want: "another one than flannel of host w-2"},
		"a host that has left": {after: func(c *cluster) { c.signer.Remove(templates.SignerHostPath("w-1")) }, want: "host w-1 is not part of the cluster"},
		"a machine that left while the signer was off": {after: func(c *cluster) {
			c.revoked = []pki.Revocation{pki.Revoke("w-1", nil, c.signer.Clock.Add(-time.Hour))}
		}, want: "a machine that has left"},
		"a machine that has left":           {after: func(c *cluster) { c.allow("w-1", c.signer.Clock.Add(-time.Hour), own) }, want: "a machine that has left"},
		"a machine that came after another": {before: func(c *cluster) { c.allow("w-1", c.signer.Clock, own) }},
		"a name that is a path":             {host: "../hosts/w-1", want: "is not the name of a host"},
		"another CA":                        {before: (*cluster).foreign, want: "remote error: tls: "},
		"a server's":                        {has: changed(own, func(r *pki.Request) { r.Usages = []pki.Usage{pki.ServerAuth} }), want: "remote error: tls: "},
		"an administrator's":                {has: pki.SuperAdmin(), wants: pki.SuperAdmin(), want: `no certificate "super-admin" of the kubernetes CA that it may renew`},
		"an administrator's that is listed": {has: pki.SuperAdmin(), wants: pki.SuperAdmin(), before: func(c *cluster) { c.allow("w-1", time.Time{}, pki.SuperAdmin()) },
			want: "certificates of administrators are not renewed"},
	} {
		t.Run(name, func(t *testing.T) {
			c := start(t)
			c.allow("w-1", time.Time{}, own, peer)
			c.allow("w-2", time.Time{}, pki.Flannel("w-2"))
			if test.before != nil {
				test.before(c)
			}
			if test.wants.Name == "" {
				test.wants = own
			}
			if test.has.Name == "" {
				test.has = own
			}
			has := leaf(test.has)
			has.CertPath, has.KeyPath = leaf(test.wants).CertPath, leaf(test.wants).KeyPath
			do(t, c.host, has)
			c.host.Write(has.CAPath, 0o644, c.signer.Read(has.CAPath))
			before := c.host.Read(has.CertPath)
			c.later(aged)
			if test.after != nil {
				test.after(c)
			}
			err := c.renew(cmp.Or(test.host, "w-1"), leaf(test.wants))
			changed := c.host.Read(has.CertPath) != before
			if test.want == "" && (err != nil || !changed) || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want) || changed) {
				t.Errorf("got %v, certificate changed: %t, want %q", err, changed, test.want)
			}
		})
	}
}

// foreign has the host's certificates issued by another cluster's CA.
func (c *cluster) foreign() {
	c.host.Host.Upstream = c.host.Upstream
	ca, err := c.host.Upstream.Authority(c.t.Context(), pki.Kubernetes)
	if err != nil {
		c.t.Fatal(err)
	}
	c.host.Write(leaf(pki.Request{CA: pki.Kubernetes}).CAPath, 0o644, string(ca))
}

// A control plane needs no other one, also after it was off past the end of all its
// certificates.
func TestControlPlaneRenewsWithItsOwnKeys(t *testing.T) {
	c := start(t)
	admin := leaf(pki.SuperAdmin())
	do(t, c.signer, admin)
	c.later(10 * pki.LeafValidity / 3)
	r := renewal.Renewer{Host: c.signer.Host, Logf: c.logf, Plan: renewal.Plan{Host: "cp-1", Steps: step.List{admin, leaf(pki.Scheduler())}}}
	if err := r.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if done, err := admin.Done(t.Context(), c.signer.Host); !done || err != nil {
		t.Errorf("%t, %v", done, err)
	}
	if c.signer.Exists(leaf(pki.Scheduler()).CertPath) {
		t.Error("a certificate that was not there is made")
	}
	before := c.signer.Read(admin.CertPath)
	c.signer.Clock = time.Unix(0, 0) // until the host has heard the time
	if err := r.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "this host's clock says 1970-01-01") || c.signer.Read(admin.CertPath) != before {
		t.Errorf("with a wrong clock: %v", err)
	}
}

// With the shortest validity, clients that read their certificate every five minutes have
// a valid one at any time, if the host looks every minute.
func TestShortestValidity(t *testing.T) {
	c := start(t)
	r := pki.Proxier("w-1")
	r.Validity = 10 * time.Minute
	one := leaf(r)
	do(t, c.host, one)
	c.allow("w-1", time.Time{}, r)
	var ends []time.Time
	for range 120 {
		report, err := renewal.Read(c.host.Host)
		if err != nil {
			t.Fatal(err)
		}
		i := slices.IndexFunc(report.Certificates, func(have renewal.Certificate) bool { return have.Path == one.CertPath })
		ends = append(ends, report.Certificates[i].Until)
		if report.Certificates[i].Late(c.host.Clock) {
			t.Errorf("%s: late: %+v", c.host.Clock, report.Certificates[i])
		}
		if used := ends[max(0, len(ends)-6)]; !c.host.Clock.Before(used) { // read five minutes ago
			t.Fatalf("%s: a client uses a certificate until %s", c.host.Clock, used)
		}
		c.later(time.Minute)
		if err := c.renew("w-1", one); err != nil {
			t.Fatal(err)
		}
	}
	if len(slices.Compact(ends)) > 40 {
		t.Errorf("%d certificates in two hours", len(slices.Compact(ends)))
	}
}

// A service that could not be restarted is restarted by the next run.
func TestRestartIsMadeUpFor(t *testing.T) {
	c := start(t)
	one := leaf(pki.Flannel("w-1"))
	do(t, c.host, one)
	c.allow("w-1", time.Time{}, one.Request)
	u := step.Unit{Name: "flanneld.service", Inputs: []string{one.CertPath}}
	c.host.Write("/etc/systemd/system/"+u.Name, 0o644, "[Service]\n")
	do(t, c.host, u)
	c.later(pki.LeafValidity * 3 / 4)
	c.host.Units.Fail = context.DeadlineExceeded
	if err := c.renew("w-1", one, u); err == nil {
		t.Fatal("no error")
	}
	c.host.Units.Fail = nil
	for range 2 {
		if err := c.renew("w-1", one, u); err != nil {
			t.Fatal(err)
		}
	}
	if n := c.host.Units.Restarts[u.Name]; n != 2 {
		t.Errorf("started %d times in all", n)
	}
}

func TestReport(t *testing.T) {
	c := start(t)
	for _, r := range []pki.Request{pki.EtcdPeer("cp-1", netip.MustParseAddr("192.0.2.1")), pki.Scheduler()} {
		do(t, c.signer, leaf(r))
	}
	do(t, c.signer, certstep.Identity{Request: pki.Kubelet("cp-1"), Server: "https://127.0.0.1:7443", CAPath: leaf(pki.Scheduler()).CAPath, Config: templates.KubeletConf})
	if err := renewal.Save(c.signer.Host, context.DeadlineExceeded); err != nil {
		t.Fatal(err)
	}
	report, err := renewal.Read(c.signer.Host)
	if err != nil {
		t.Fatal(err)
	}
	data, err := json.Marshal(report)
	if err != nil || strings.Contains(string(data), "PRIVATE KEY") {
		t.Errorf("%s, %v", data, err)
	}
	var lines []string
	for _, one := range report.Certificates {
		lines = append(lines, strings.Join([]string{filepath.Base(one.Path), one.CA, string(one.Keeper), strings.Join(one.Names, " ")}, ","))
	}
	want := []string{
		"ca.crt,kubernetes,none,kubernetes", "front-proxy-ca.crt,front-proxy,none,front-proxy-ca", "kubelet-serving-ca.crt,kubelet-serving,none,kubelet-serving-ca",
		"scheduler.crt,kubernetes,muster,system:kube-scheduler", "ca.crt,etcd,none,etcd-ca", "peer.crt,etcd,muster,cp-1 localhost 127.0.0.1 192.0.2.1 ::1",
		"kubelet-client-current.pem,kubernetes,kubelet,system:node:cp-1",
	}
	if !slices.Equal(lines, want) || report.Last == nil || len(report.Last.Errors) != 1 || !report.Last.Time.Equal(c.signer.Clock) {
		t.Errorf("got %q, %+v\nwant %q", lines, report.Last, want)
	}
	if err := os.WriteFile(c.signer.Host.Path(leaf(pki.Scheduler()).CertPath), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if report, err := renewal.Read(c.signer.Host); err == nil || len(report.Certificates) != len(want)-1 {
		t.Errorf("with a damaged file: %v, %d certificates", err, len(report.Certificates))
	}
}
