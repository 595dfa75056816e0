// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// fleet is a running cluster whose hosts have real keys and certificates: the steps of plans
// that are about these, or start services, are done. After each of them, every service has to
// accept the certificates of all others.
type fleet struct {
	*sim
	t      *testing.T
	rand   *rand.Rand
	worlds map[string]*steptest.World
	// leaves are the certificates by host and path, with the CA that has to have signed them.
	leaves map[[2]string]pki.CA
	// loaded are the CAs that services have in memory, by host, unit and path.
	loaded map[[3]string]string
	// readsOnce is set if API servers read the CA of kubelets only when they start.
	readsOnce bool
	// steps is how many are done before the run is interrupted; negative is all.
	steps    int
	verified map[[2]string]bool
}

func newFleet(t *testing.T, seed uint64, roles ...string) *fleet {
	t.Helper()
	f := &fleet{
		sim: newSim(t, roles...), t: t, rand: rand.New(rand.NewPCG(seed, 0)), steps: -1, worlds: map[string]*steptest.World{},
		leaves: map[[2]string]pki.CA{}, loaded: map[[3]string]string{}, verified: map[[2]string]bool{},
	}
	for _, h := range f.Inventory.Hosts {
		w := steptest.New(t)
		w.Clock, w.Host.Upstream = time.Now(), f
		w.Exec.Programs["systemctl"] = func(ctx context.Context, _ io.Reader, argv []string) (string, error) {
			if argv[1] != "restart" {
				return "", nil
			}
			var errs []error
			for _, name := range argv[2:] {
				errs = append(errs, w.Units.Restart(ctx, name))
			}
			return "", errors.Join(errs...)
		}
		f.worlds[h.Name] = w
		if h.IsNode() {
			f.leaves[[2]string{h.Name, step.KubeletClientCert}] = pki.Kubernetes
			f.leaves[[2]string{h.Name, step.KubeletServingCert}] = pki.KubeletServing
		}
	}
	f.reach(cluster.Converge{})
	return f
}

// The fleet is the host.Upstream of its hosts.
func (f *fleet) Blob(context.Context, string) (io.ReadCloser, error) {
	return nil, errors.ErrUnsupported
}
func (f *fleet) EncryptionKey(context.Context, string) ([]byte, error) {
	return nil, errors.ErrUnsupported
}

func (f *fleet) Authority(_ context.Context, ca pki.CA) ([]byte, error) {
	return os.ReadFile(f.worlds["cp-1"].Host.Path(phases.PKI(ca.CertFile())))
}

func (f *fleet) SharedKey(_ context.Context, ca pki.CA) ([]byte, error) {
	return os.ReadFile(f.worlds["cp-1"].Host.Path(phases.PKI(ca.KeyFile())))
}

// Sign signs on any control plane, as hosts that renew their certificates ask all of them.
func (f *fleet) Sign(_ context.Context, r pki.Request, csr []byte) ([]byte, error) {
	var able []*steptest.World
	for _, name := range f.Inventory.ControlPlanes() {
		if w := f.worlds[name]; w.Exists(phases.PKI(r.CA.KeyFile())) {
			able = append(able, w)
		}
	}
	w := able[f.rand.IntN(len(able))]
	return pki.Sign([]byte(w.Read(phases.PKI(r.CA.CertFile()))), []byte(w.Read(phases.PKI(r.CA.KeyFile()))), csr, r, w.Clock)
}

// observe is what cluster.Observe returns now.
func (f *fleet) observe() {
	f.State.Time = time.Now().Add(2 * time.Hour) // tokens of service accounts have expired
	for _, name := range f.Inventory.ControlPlanes() {
		w, facts := f.worlds[name], f.Facts[name]
		facts.Rotation = map[pki.CA]pki.Replacement{}
		for _, ca := range pki.Shared() {
			state, ok := pki.ReadReplacement(ca, func(file string) []byte {
				data, _ := os.ReadFile(w.Host.Path(phases.PKI(file)))
				return data
			})
			if ok {
				facts.Rotation[ca] = state
			}
		}
		f.Facts[name] = facts
	}
}

// reach executes the plan for a goal, and reports whether it was not interrupted.
func (f *fleet) reach(g cluster.Goal) bool {
	f.t.Helper()
	f.observe()
	p, err := f.Plan(f.State, g)
	if err == nil {
		err = p.Check()
	}
	if err != nil {
		f.t.Fatalf("%+v: %v", g, err)
	}
	done := map[plan.ID]bool{}
	for len(done) < len(p.Tasks) {
		ready := slices.DeleteFunc(slices.Clone(p.Tasks), func(task plan.Task) bool {
			return done[task.ID()] || slices.ContainsFunc(task.Needs, func(id plan.ID) bool { return !done[id] })
		})
		task := ready[f.rand.IntN(len(ready))]
		for _, s := range task.Steps {
			if f.steps == 0 {
				return false
			}
			f.do(task, s)
		}
		done[task.ID()] = true
	}
	return true
}

// do does a step if it is about keys or services.
func (f *fleet) do(task plan.Task, s step.Step) {
	f.t.Helper()
	w := f.worlds[task.Host]
	switch s := s.(type) {
	case step.File:
		if s.Path != phases.Unit(templates.ControllerManagerService) {
			return
		}
	case step.Unit:
		f.inputs(w, s)
	case step.Together:
		for _, u := range s.Units {
			f.inputs(w, u)
		}
	case certstep.Certificate:
		f.leaves[[2]string{task.Host, s.CertPath}] = s.Request.CA
	case certstep.Authority, certstep.SigningKey, certstep.SharedKey, etcdstep.Copied, certstep.BridgeCertificate, certstep.CurrentCA, certstep.Trust, certstep.Identity, certstep.ServingFrom,
		hoststep.User, step.Directory, step.Absent, certstep.Serves, certstep.CALoaded:
	default:
		return
	}
	before := maps.Clone(w.Units.Restarts)
	done, err := s.Done(f.t.Context(), w.Host)
	_, waits := s.(step.Condition)
	loads, reads := s.(certstep.CALoaded)
	switch {
	case reads && f.readsOnce:
	case reads:
		f.loaded[[3]string{task.Host, templates.APIServerService, phases.PKI(loads.CA.CertFile())}] = w.Read(phases.PKI(loads.CA.CertFile()))
	case waits && !done:
		f.t.Fatalf("%s: %s: %v", task.ID(), s, err)
	case !done && err == nil:
		f.steps--
		err = s.Do(f.t.Context(), w.Host)
	case err == nil:
		return
	}
	if err != nil && !reads { // the fleet need not wait
		f.t.Fatalf("%s: %s: %v", task.ID(), s, err)
	}
	for _, u := range unitsOf(s) {
		if w.Units.Restarts[u.Name] != before[u.Name] {
			f.started(task.Host, u)
		}
	}
	f.check(task, s)
}

func unitsOf(s step.Step) []step.Unit {
	switch s := s.(type) {
	case step.Unit:
		return []step.Unit{s}
	case step.Together:
		return s.Units
	}
	return nil
}

// inputs creates the files that a service needs and that no step here creates.
func (f *fleet) inputs(w *steptest.World, u step.Unit) {
	for _, file := range append([]string{phases.Unit(u.Name)}, u.Inputs...) {
		if !w.Exists(file) {
			w.Write(file, 0o644, "any")
		}
	}
}

// started notes which CAs a service reads when it starts. A kubelet without a serving
// certificate gets one.
func (f *fleet) started(host string, u step.Unit) {
	w := f.worlds[host]
	for _, file := range u.Inputs {
		if w.Exists(file) {
			f.loaded[[3]string{host, u.Name, file}] = w.Read(file)
		}
	}
	if u.Name != templates.KubeletService || w.Exists(step.KubeletServingCert) {
		return
	}
	control := slices.DeleteFunc(f.Inventory.ControlPlanes(), func(name string) bool {
		return f.worlds[name].Units.StartedOn[templates.ControllerManagerService] == ""
	})
	leader := f.worlds[control[f.rand.IntN(len(control))]]
	flag := func(name string) string { return signingFile(leader, "kubelet-serving-"+name) }
	r := pki.Request{Name: "serving", CA: pki.KubeletServing, CommonName: "system:node:" + host, Usages: []pki.Usage{pki.ServerAuth}, Validity: time.Hour}
	key, err := pki.NewKey()
	if err != nil {
		f.t.Fatal(err)
	}
	csr, err1 := pki.CSR(key, r)
	text, err2 := pki.EncodeKey(key)
	cert, err3 := pki.Sign([]byte(flag("cert")), []byte(flag("key")), csr, r, w.Clock)
	if err := errors.Join(err1, err2, err3); err != nil {
		f.t.Fatal(err)
	}
	w.Write(step.KubeletServingCert, 0o600, string(cert)+string(text))
}

// signingFile returns the content of a file that the running controller manager signs with, or "" if it is missing.
func signingFile(w *steptest.World, name string) string {
	_, after, _ := strings.Cut(w.Units.StartedOn[templates.ControllerManagerService], "--cluster-signing-"+name+"-file=")
	data, _ := os.ReadFile(w.Host.Path(strings.FieldsFunc(after, func(r rune) bool { return strings.ContainsRune(" \n\"'\\", r) })[0]))
	return string(data)
}

// checkSigners tests that each controller manager can become the leader. It reads its CAs only then.
func (f *fleet) checkSigners(task plan.Task, s step.Step) {
	f.t.Helper()
	for name, w := range f.worlds {
		if w.Units.StartedOn[templates.ControllerManagerService] == "" {
			continue
		}
		for _, signer := range []string{"kubelet-client", "kubelet-serving"} {
			if n := strings.Count(signingFile(w, signer+"-cert"), "BEGIN"); n != 1 {
				f.t.Fatalf("after %s, %s: the controller manager on %s has %d certificates for %s, which it refuses", task.ID(), s, name, n, signer)
			}
		}
	}
}

// check has every service verify the certificates of all hosts.
func (f *fleet) check(task plan.Task, s step.Step) {
	f.t.Helper()
	f.checkSigners(task, s)
	trust := map[pki.CA]map[string][3]string{} // a service for each list of CAs
	for at, trusted := range f.loaded {
		isServer := at[1] == templates.APIServerService
		for _, ca := range pki.CAs() {
			if phases.PKI(ca.CertFile()) != at[2] || ca == pki.KubeletServing && !isServer {
				continue
			}
			if isServer && (ca == pki.Kubernetes || ca == pki.FrontProxy) { // which it reads again at once
				trusted = f.worlds[at[0]].Read(at[2])
			}
			if trust[ca] == nil {
				trust[ca] = map[string][3]string{}
			}
			trust[ca][trusted] = at
		}
	}
	for leaf, ca := range f.leaves {
		w := f.worlds[leaf[0]]
		if !w.Exists(leaf[1]) {
			continue
		}
		cert := w.Read(leaf[1])
		for trusted, at := range trust[ca] {
			if !f.accepts(trusted, cert) {
				f.t.Fatalf("after %s, %s: %s on %s refuses %s of %s", task.ID(), s, at[1], at[0], path.Base(leaf[1]), leaf[0])
			}
		}
	}
}

func (f *fleet) accepts(trusted, presented string) bool {
	if ok, known := f.verified[[2]string{trusted, presented}]; known {
		return ok
	}
	roots, others := x509.NewCertPool(), x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(trusted))
	block, rest := pem.Decode([]byte(presented))
	others.AppendCertsFromPEM(rest)
	cert, err := x509.ParseCertificate(block.Bytes)
	if err == nil {
		_, err = cert.Verify(x509.VerifyOptions{Roots: roots, Intermediates: others, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	}
	f.verified[[2]string{trusted, presented}] = err == nil
	return err == nil
}

// rotate does what `muster certs rotate-ca --until` does, and reports whether it was not
// interrupted.
func (f *fleet) rotate(g cluster.RotateCA, until string) bool {
	f.t.Helper()
	f.observe()
	for _, stage := range f.RotationStages(g.To) {
		for _, g.Step = range stage.Steps {
			if !f.reach(g) {
				return false
			}
		}
		if stage.Name == "trust" {
			f.podsTrustBoth()
		}
		if stage.Name == until {
			break
		}
	}
	return true
}

// podsTrustBoth tests that each controller manager has read both CAs, which it publishes to pods.
func (f *fleet) podsTrustBoth() {
	f.t.Helper()
	file := phases.PKI(pki.Kubernetes.CertFile())
	for _, name := range f.Inventory.ControlPlanes() {
		if f.loaded[[3]string{name, templates.ControllerManagerService, file}] != f.worlds[name].Read(file) {
			f.t.Errorf("the controller manager on %s has not read both CAs", name)
		}
	}
}

// cas is trustedCAs after a rotation has ended, which leaves no files.
func (f *fleet) cas() map[string]string {
	f.t.Helper()
	for _, h := range f.Inventory.Hosts {
		if dir := phases.PKI(pki.RotationDir); h.Has(inventory.ControlPlane) && f.worlds[h.Name].Exists(dir) {
			f.t.Errorf("%s has %s", h.Name, dir)
		}
	}
	return f.trustedCAs()
}

// trustedCAs returns the CAs that all hosts trust, by file, and fails the test if they differ.
func (f *fleet) trustedCAs() map[string]string {
	f.t.Helper()
	all := map[string]string{}
	for _, h := range f.Inventory.Hosts {
		for _, ca := range pki.Shared() {
			file, w := phases.PKI(ca.CertFile()), f.worlds[h.Name]
			if !w.Exists(file) {
				continue
			}
			if have := w.Read(file); all[file] == "" {
				all[file] = have
			} else if have != all[file] {
				f.t.Errorf("%s of %s differs from that of others", file, h.Name)
			}
		}
	}
	for leaf, ca := range f.leaves {
		if w := f.worlds[leaf[0]]; w.Exists(leaf[1]) && !f.accepts(all[phases.PKI(ca.CertFile())], w.Read(leaf[1])) {
			f.t.Errorf("%s on %s is of another CA", leaf[1], leaf[0])
		}
	}
	return all
}
