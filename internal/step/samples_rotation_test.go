// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"io"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/steptest"
)

const published = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication"

func inPKI(file string) string { return path.Join(pkiDir, file) }

// twoCAs gives a control plane both generations of a CA, of which it trusts the former one.
func twoCAs(w world, ca pki.CA) {
	for _, g := range pki.Generations() {
		cert, key, err := pki.ECDSAP256.NewCA(ca.CommonName(), w.Clock, pki.CAValidity)
		must(w, err)
		for _, name := range []pki.CA{ca.Of(g), ca} {
			if name != ca || g == pki.Former {
				w.Write(inPKI(name.CertFile()), 0o644, string(cert))
				w.Write(inPKI(name.KeyFile()), 0o600, string(key))
			}
		}
	}
}

func rotationSamples() []sample {
	const ca = pki.Kubernetes
	bridge, cert, key := inPKI(ca.Bridge().CertFile()), inPKI(ca.CertFile()), inPKI(ca.KeyFile())
	return []sample{
		{
			kind: "bridge",
			make: func(w world) step.Step { twoCAs(w, ca); return certstep.BridgeCertificate{CA: ca} },
			corrupt: wrongAttributes(bridge, 0o644, map[string]func(world){
				"truncated":      func(w world) { truncate(w, bridge) },
				"another new CA": func(w world) { twoCAs(w, ca) },
			}),
			silence: loop(bridge),
		},
		{
			kind: "current-ca",
			make: func(w world) step.Step {
				twoCAs(w, ca)
				must(w, certstep.BridgeCertificate{CA: ca}.Do(context.Background(), w.Host))
				return certstep.CurrentCA{CA: ca, Trust: pki.Generations(), Sign: pki.New, Restart: []string{"muster-signer.service"}}
			},
			corrupt: map[string]func(world){
				"key mode":              func(w world) { w.Chmod(key, 0o644) },
				"key owner":             func(w world) { w.Chown(key) },
				"key truncated":         func(w world) { truncate(w, key) },
				"the former key":        func(w world) { w.Write(key, 0o600, w.Read(inPKI(ca.Of(pki.Former).KeyFile()))) },
				"certificate mode":      func(w world) { w.Chmod(cert, 0o600) },
				"certificate truncated": func(w world) { truncate(w, cert) },
				"only the former CA":    func(w world) { w.Write(cert, 0o644, w.Read(inPKI(ca.Of(pki.Former).CertFile()))) },
				"gone":                  func(w world) { w.Remove(cert) },
			},
			silence: loop(key),
		},
		{
			kind: "ca-loaded",
			make: func(w world) step.Step {
				twoCAs(w, pki.KubeletServing)
				return certstep.CALoaded{CA: pki.KubeletServing, Sign: pki.New}
			},
			fulfil:  func(w world) { w.Clock = time.Now().Add(6 * time.Minute) },
			corrupt: map[string]func(world){"a moment ago": func(w world) { w.Clock = time.Now() }},
			silence: func(w world) { w.Remove(inPKI(pki.KubeletServing.CertFile())) },
		},
		{
			kind: "published-cas",
			make: func(w world) step.Step {
				trust(w, cert)
				trustIn(w, pki.FrontProxy, inPKI(pki.FrontProxy.CertFile()))
				former := "|\n    " + strings.ReplaceAll(strings.TrimSpace(w.Read(cert)), "\n", "\n    ")
				w.Upstream.NewCA(pki.Kubernetes)
				trust(w, cert)
				w.API.Add(published, "data:\n  requestheader-allowed-names: '[]'\n  client-ca-file: "+former)
				return certstep.PublishedCAs{As: admin}
			},
			corrupt: map[string]func(world){"added again": func(w world) {
				other, _, err := pki.NewCA("kubernetes", w.Clock, pki.CAValidity)
				must(w, err)
				w.API.Set(published, w.Read(cert)+string(other), "data", "client-ca-file")
			}},
			silence: silentAPI,
		},
		{
			kind: "together",
			make: func(w world) step.Step {
				for _, name := range []string{"db", "api"} {
					w.Write("/etc/systemd/system/"+name+".service", 0o644, "[Service]\n")
					w.Write("/etc/"+name+".conf", 0o644, "port: 1\n")
				}
				addSystemctl(w)
				return step.Together{Units: []step.Unit{{Name: "db.service", Inputs: []string{"/etc/db.conf"}}, {Name: "api.service", Inputs: []string{"/etc/api.conf"}}}}
			},
			corrupt: map[string]func(world){
				"the first is stopped":     func(w world) { w.Units.Stop("db.service") },
				"an input of the first":    func(w world) { w.Write("/etc/db.conf", 0o644, "port: 2\n") },
				"a stamp of the first one": func(w world) { w.Remove("/run/muster/units/db.service") },
			},
			silence: func(w world) { w.Units.Fail = errSilent },
		},
	}
}

// addSystemctl installs a systemctl that restarts units.
func addSystemctl(w world) {
	w.Exec.Programs["systemctl"] = func(ctx context.Context, _ io.Reader, argv []string) (string, error) {
		if argv[1] == "restart" {
			for _, name := range argv[2:] {
				if err := w.Units.Restart(ctx, name); err != nil {
					return "", err
				}
			}
		}
		return "", nil
	}
}

// If the database has to restart, the server that needs it does so at the same time, and not
// a second time. An input of the server alone restarts nothing: it may be an edit that a later task undoes.
func TestTogether(t *testing.T) {
	w := steptest.New(t)
	i := slices.IndexFunc(rotationSamples(), func(s sample) bool { return s.kind == "together" })
	s := rotationSamples()[i].make(w)
	apply(t, w, s)
	for _, input := range []string{"/etc/db.conf", "/etc/api.conf"} {
		w.Write(input, 0o644, "port: 3\n")
		apply(t, w, s)
		apply(t, w, s)
	}
	if calls := w.Exec.Calls(); calls[len(calls)-1] != "systemctl restart api.service db.service" {
		t.Errorf("calls: %q", calls)
	}
	if db, api := w.Units.Restarts["db.service"], w.Units.Restarts["api.service"]; db != 2 || api != 2 {
		t.Errorf("the database started %d times, the server %d times", db, api)
	}
}

// A second CA restarts nothing, and neither does its removal. Another first one does, also
// after a reboot.
func TestRestartsByCAs(t *testing.T) {
	w := steptest.New(t)
	const ca = pki.Kubernetes
	twoCAs(w, ca)
	apply(t, w, certstep.BridgeCertificate{CA: ca})
	w.Write("/etc/systemd/system/app.service", 0o644, "[Service]\n")
	app := step.Unit{Name: "app.service", Inputs: []string{inPKI(ca.CertFile())}}
	apply(t, w, app)
	state := func(sign pki.Generation, trusted ...pki.Generation) certstep.CurrentCA {
		return certstep.CurrentCA{CA: ca, Trust: trusted, Sign: sign}
	}
	old := time.Now().Add(-24 * time.Hour)
	w.Age(inPKI(ca.CertFile()), old)
	w.Age("/etc/systemd/system/app.service", old)
	for _, boots := range []bool{false, true} {
		for _, s := range []struct {
			step     certstep.CurrentCA
			restarts bool
		}{
			{state(pki.Former, pki.Generations()...), false}, {state(pki.New, pki.Generations()...), false}, {state(pki.Former, pki.Former), false},
			{state(pki.New, pki.Generations()...), false}, {state(pki.New, pki.New), true}, {state(pki.New, pki.Generations()...), true}, {state(pki.Former, pki.Former), false},
		} {
			if boots {
				w.Boot(time.Now().Add(-time.Hour))
				w.Age(inPKI(ca.CertFile()), old)
			}
			apply(t, w, s.step)
			done(t, w, app, !s.restarts)
			if s.restarts {
				apply(t, w, app)
			}
		}
	}
}
