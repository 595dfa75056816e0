// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"crypto/tls"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/steptest"
)

const pairRoot = "MUSTER_TEST_PAIR_ROOT"

func proxierCertificate() certstep.Certificate {
	return certstep.Certificate{
		Request: pki.Proxier("w-1"), CertPath: pkiDir + "/proxier.crt", KeyPath: pkiDir + "/proxier.key", CAPath: pkiDir + "/ca.crt",
	}
}

// renewUntilKilled is the process that TestPairSurvivesKills starts and kills.
func renewUntilKilled(t *testing.T, root string) {
	w := steptest.New(t)
	w.Host.Root = root
	trust(w, pkiDir+"/ca.crt")
	for {
		if err := proxierCertificate().Do(t.Context(), w.Host); err != nil {
			t.Fatal(err)
		}
	}
}

// A renewal that is killed, at whatever point, leaves a certificate and its own key: the
// old ones or the new ones. It begins with the plain files of earlier versions.
func TestPairSurvivesKills(t *testing.T) {
	if root := os.Getenv(pairRoot); root != "" {
		renewUntilKilled(t, root)
	}
	w := steptest.New(t)
	trust(w, pkiDir+"/ca.crt")
	c := proxierCertificate()
	for round := range 15 {
		if round%5 == 0 {
			trust(w, pkiDir+"/ca.crt") // the process has a CA of its own
			w.Remove(pkiDir + "/proxier.pair")
			cert, key := issue(w, c.Request)
			w.Write(c.CertPath, 0o644, cert)
			w.Write(c.KeyPath, 0o600, key)
			done(t, w, c, true)
		}
		renewer := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestPairSurvivesKills$")
		renewer.Env = append(os.Environ(), pairRoot+"="+w.Host.Root, "TMPDIR="+t.TempDir()) // as it removes nothing
		if err := renewer.Start(); err != nil {
			t.Fatal(err)
		}
		begun := w.Read(c.CertPath)
		for deadline := time.Now().Add(time.Minute); w.Read(c.CertPath) == begun; time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("the process has renewed nothing")
			}
		}
		time.Sleep(rand.N(20 * time.Millisecond)) // so that the kill meets any point of a renewal
		if err := renewer.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		if renewer.Wait() == nil {
			t.Fatal("it ended by itself")
		}
		if _, err := tls.X509KeyPair([]byte(w.Read(c.CertPath)), []byte(w.Read(c.KeyPath))); err != nil {
			t.Fatalf("round %d: %v\n%s", round, err, w.Tree())
		}
	}
	if err := c.Tidy(w.Host); err != nil {
		t.Fatal(err)
	}
	keys, err := filepath.Glob(w.Host.Path(pkiDir + "/proxier.pair/*/key"))
	if err != nil || len(keys) != 2 { // one by its directory, and by the link to that
		t.Errorf("former keys are left: %q, %v", keys, err)
	}
	trust(w, pkiDir+"/ca.crt")
	if err := c.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	done(t, w, c, true)
	if info, err := os.Lstat(w.Host.Path(c.KeyPath)); err != nil || info.Mode()&fs.ModeSymlink == 0 {
		t.Errorf("%v, %v", info, err)
	}
}

// The host renews a certificate while an operator does, and tidies up.
func TestPairIsReplacedByOneProcessAtATime(t *testing.T) {
	w, c := steptest.New(t), proxierCertificate()
	trust(w, pkiDir+"/ca.crt")
	var all sync.WaitGroup
	for range 3 {
		process := &host.Host{Root: w.Host.Root, Now: w.Host.Now, Upstream: w.Upstream}
		all.Go(func() {
			for range 10 {
				if err := errors.Join(c.Do(t.Context(), process), c.Tidy(process)); err != nil {
					t.Error(err)
				}
				done(t, w, c, true)
			}
		})
	}
	all.Wait()
}

// A check that meets a renewal sees the old pair or the new one.
func TestPairIsCheckedWhileItIsReplaced(t *testing.T) {
	w, c := steptest.New(t), proxierCertificate()
	trust(w, pkiDir+"/ca.crt")
	must(w, c.Do(t.Context(), w.Host))
	renewer := &host.Host{Root: w.Host.Root, Now: w.Host.Now, Upstream: w.Upstream}
	var renewed atomic.Bool
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for !renewed.Load() && !t.Failed() {
				done(t, w, c, true)
			}
		})
	}
	for range 50 {
		if err := c.Do(t.Context(), renewer); err != nil {
			t.Error(err)
		}
	}
	renewed.Store(true)
	all.Wait()
}

// issue returns a certificate of the cluster's CA and its key, PEM.
func issue(w world, r pki.Request) (cert, key string) {
	c, k, err := pki.Issue(w.T.Context(), w.Upstream, r)
	must(w, err)
	return string(c), string(k)
}

// What a signer returns has to fit before it replaces a certificate that works.
func TestCertificateThatDoesNotFitIsNotWritten(t *testing.T) {
	w := steptest.New(t)
	trust(w, pkiDir+"/ca.crt")
	c := proxierCertificate()
	if err := c.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	before := w.Tree()
	w.Upstream.NewCA(pki.Kubernetes)
	if err := c.Do(t.Context(), w.Host); err == nil {
		t.Error("a certificate of another CA is accepted")
	}
	if after := w.Tree(); after != before {
		t.Errorf("the host changed from\n%s\nto\n%s", before, after)
	}
}

// A kubelet that runs has its certificate in memory. Once that has expired, the new one
// is of no use without a restart.
func TestKubeletRestartsWithANewIdentity(t *testing.T) {
	w := steptest.New(t)
	ca, config := pkiDir+"/ca.crt", "/etc/kubernetes/kubelet.conf"
	trust(w, ca)
	identity := certstep.Identity{Request: pki.Kubelet("w-1"), Server: "https://127.0.0.1:7443", CAPath: ca, Config: config}
	unit := step.Unit{Name: "kubelet.service", Inputs: []string{config, ca}}
	w.Write("/etc/systemd/system/kubelet.service", 0o644, "[Service]\n")
	run := func() {
		t.Helper()
		for _, s := range []step.Step{identity, unit} {
			if now, err := s.Done(t.Context(), w.Host); err != nil {
				t.Fatal(err)
			} else if !now {
				if err := s.Do(t.Context(), w.Host); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	run()
	run()
	if n := w.Units.Restarts[unit.Name]; n != 1 {
		t.Fatalf("started %d times", n)
	}
	w.Clock = w.Clock.Add(2 * pki.LeafValidity)
	run()
	run()
	if n := w.Units.Restarts[unit.Name]; n != 2 {
		t.Errorf("started %d times in all: it goes on with the expired certificate", n)
	}
}
