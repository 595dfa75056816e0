// SPDX-License-Identifier: Apache-2.0

package ssh_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	xssh "golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/muster-project/muster/internal/testutil/sshtest"
	"github.com/muster-project/muster/remote/ssh"
)

func TestLoginNamesEveryKeyTried(t *testing.T) {
	f := newFixture(t, nil)
	wrong := sshtest.NewKey(t, filepath.Join(f.home, "wrong"), "")
	locked := sshtest.NewKey(t, filepath.Join(f.home, "locked"), "secret")
	text := filepath.Join(f.home, "text")
	if err := os.WriteFile(text, []byte("not a key"), 0o600); err != nil {
		t.Fatal(err)
	}
	h := f.host()
	h.SSH.Keys = []string{wrong.Path, locked.Path, text, "~/missing"}
	h.SSH.Agent = true
	o := f.options()
	o.AgentSocket = filepath.Join(f.home, "no-agent")
	err := f.try(t, h, o)
	var auth *ssh.AuthError
	if !errors.As(err, &auth) {
		t.Fatalf("got %v; want an AuthError", err)
	}
	want := map[string]string{
		"agent": "cannot be used", "key " + wrong.Path: "rejected by the machine", "key " + locked.Path: "needs a passphrase",
		"key " + text: "is not a private key", "key " + filepath.Join(f.home, "missing"): "cannot be read: no such file",
	}
	for _, a := range auth.Attempts {
		if !strings.Contains(a.Outcome, want[a.Method]) || want[a.Method] == "" {
			t.Errorf("%s: %s; want %q", a.Method, a.Outcome, want[a.Method])
		}
		delete(want, a.Method)
	}
	if len(want) > 0 {
		t.Errorf("not mentioned: %v", want)
	}
	mustContain(t, err.Error(), "log in to "+f.server.Addr+" as root", "ssh-add "+locked.Path, "the machine takes publickey", "authorized_keys")
}

func TestLoginPasswordOnly(t *testing.T) {
	f := newFixture(t, func(c *sshtest.Config) { c.Password = true })
	err := f.try(t, f.host(), f.options())
	var auth *ssh.AuthError
	if !errors.As(err, &auth) {
		t.Fatalf("got %v; want an AuthError", err)
	}
	mustContain(t, err.Error(), "the machine takes password", "not tried")
}

func TestLoginThatGivesUpEarly(t *testing.T) {
	f := newFixture(t, func(c *sshtest.Config) { c.MaxTries = 2 })
	h := f.host()
	h.SSH.Keys = nil
	for i := range 6 { // the test's server allows MaxTries questions about keys before it counts them
		h.SSH.Keys = append(h.SSH.Keys, sshtest.NewKey(t, filepath.Join(f.home, fmt.Sprint("k", i)), "").Path)
	}
	err := f.try(t, h, f.options())
	var auth *ssh.AuthError
	if !errors.As(err, &auth) {
		t.Fatalf("got %v; want an AuthError", err)
	}
	if first, last := auth.Attempts[0].Outcome, auth.Attempts[5].Outcome; !strings.Contains(first, "rejected") || !strings.Contains(last, "not tried") {
		t.Errorf("first key: %s; last key: %s", first, last)
	}
}

// startAgent serves keys on a socket, as ssh-agent does.
func startAgent(t *testing.T, keys ...sshtest.Key) string {
	t.Helper()
	return startSlowAgent(t, func() {}, keys...)
}

// slowAgent calls wait before each signature.
type slowAgent struct {
	agent.Agent
	wait func()
}

func (a slowAgent) Sign(key xssh.PublicKey, data []byte) (*xssh.Signature, error) {
	a.wait()
	return a.Agent.Sign(key, data)
}

func startSlowAgent(t *testing.T, wait func(), keys ...sshtest.Key) string {
	t.Helper()
	ring := agent.NewKeyring()
	for _, k := range keys {
		if err := ring.Add(agent.AddedKey{PrivateKey: k.Private}); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "agent")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { _ = agent.ServeAgent(slowAgent{ring, wait}, c); c.Close() }()
		}
	}()
	return path
}

// A key on a smart card signs for one host after the other.
func TestSlowAgentIsWaitedFor(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	h, o := f.host(), f.options()
	h.SSH.Keys, h.SSH.Agent, o.Timeout = nil, true, time.Second
	// The delay is the fault under test: the signature must take longer than a login may.
	o.AgentSocket = startSlowAgent(t, func() { time.Sleep(2 * o.Timeout) }, f.key)
	logged := make(chan string, 10)
	o.Logf = func(format string, _ ...any) { logged <- format }
	c, err := ssh.Dial(t.Context(), h, o)
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	if len(logged) == 0 || !strings.HasPrefix(<-logged, "waiting for the SSH agent") {
		t.Error("the wait was not logged")
	}
}

func TestSilentAgentIsNamed(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	h, o := f.host(), f.options()
	h.SSH.Keys, h.SSH.Agent, o.Timeout = nil, true, time.Second
	o.AgentSocket = startSlowAgent(t, func() { <-t.Context().Done() }, f.key)
	o.Cache = new(ssh.Cache)
	_, err := ssh.Dial(t.Context(), h, o)
	if failed := new(ssh.UnreachableError); !errors.As(err, &failed) || failed.Reason != ssh.SlowAgent {
		t.Errorf("got %v, want the agent as the reason", err)
	}
	h.SSH.Keys = []string{f.key.Path}
	c, err := ssh.Dial(t.Context(), h, o)
	if err != nil {
		t.Fatalf("the next login, with a key file: %v", err)
	}
	c.Close()
	h.SSH.Keys = nil
	if _, err := ssh.Dial(t.Context(), h, o); err == nil || !strings.Contains(err.Error(), "has not answered for another host") {
		t.Errorf("the next login without one: %v", err)
	}
}

func TestLoginByAgent(t *testing.T) {
	f := newFixture(t, nil)
	locked := sshtest.NewKey(t, filepath.Join(f.home, ".ssh", "id_ed25519"), "secret")
	other := sshtest.NewKey(t, filepath.Join(f.home, "other"), "")
	f.server = sshtest.Start(t, sshtest.Config{Authorized: []xssh.PublicKey{locked.Public}, Exec: sshtest.Shell()})
	f.knows(t, sshtest.KnownHosts(f.server))
	o := f.options()
	o.AgentSocket = startAgent(t, other, locked)
	h := f.host()
	h.SSH.Agent = true
	public := filepath.Join(f.home, "card.pub") // as of a key that never leaves its card
	if err := os.WriteFile(public, xssh.MarshalAuthorizedKey(locked.Public), 0o600); err != nil {
		t.Fatal(err)
	}
	for what, keys := range map[string][]string{
		"any of the agent's": nil, "the locked file's": {locked.Path}, "its public half's": {public}, "that beside a missing file": {filepath.Join(f.home, "card")},
	} {
		h.SSH.Keys = keys
		if err := f.try(t, h, o); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	h.SSH.Agent = false
	h.SSH.Keys = []string{locked.Path, public}
	err := f.try(t, h, o)
	if err == nil {
		t.Fatal("the agent was asked although the inventory says no")
	}
	mustContain(t, err.Error(), "needs a passphrase", public+": is a public key")
}

// certify has a fresh authority sign a key.
func certify(t *testing.T, kind uint32, key xssh.PublicKey, principal string) (ca xssh.PublicKey, cert *xssh.Certificate) {
	t.Helper()
	authority := sshtest.NewSigner(t)
	cert = &xssh.Certificate{Key: key, CertType: kind, ValidPrincipals: []string{principal}, ValidBefore: xssh.CertTimeInfinity}
	if err := cert.SignCert(rand.Reader, authority); err != nil {
		t.Fatal(err)
	}
	return authority.PublicKey(), cert
}

func TestLoginByCertificate(t *testing.T) {
	f := newFixture(t, nil)
	_, cert := certify(t, xssh.UserCert, f.key.Public, "root")
	f.server = sshtest.Start(t, sshtest.Config{Authorized: []xssh.PublicKey{cert}, Exec: sshtest.Shell()})
	f.knows(t, sshtest.KnownHosts(f.server))
	if err := f.try(t, f.host(), f.options()); err == nil {
		t.Fatal("logged in without the certificate")
	}
	beside := f.key.Path + "-cert.pub"
	for text, want := range map[string]string{"nonsense": "is not a certificate", string(xssh.MarshalAuthorizedKey(cert)): ""} {
		if err := os.WriteFile(beside, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		switch err := f.try(t, f.host(), f.options()); {
		case want == "" && err != nil:
			t.Error(err)
		case want != "" && err == nil:
			t.Errorf("logged in with %q", text)
		case want != "":
			mustContain(t, err.Error(), beside, want)
		}
	}
}

// TestPassphraseIsAskedForOnce has many connections want one locked key.
func TestPassphraseIsAskedForOnce(t *testing.T) {
	f := newFixture(t, nil)
	locked := sshtest.NewKey(t, filepath.Join(f.home, "locked"), "open sesame")
	f.server = sshtest.Start(t, sshtest.Config{Authorized: []xssh.PublicKey{locked.Public}, Exec: sshtest.Shell()})
	f.knows(t, sshtest.KnownHosts(f.server))
	h := f.host()
	h.SSH.Keys = []string{f.key.Path, locked.Path}
	o := f.options()
	var asked atomic.Int32
	o.Ask = func(_ context.Context, question string) ([]byte, error) {
		if !strings.Contains(question, locked.Path) {
			t.Errorf("asked %q", question)
		}
		return []byte([]string{"wrong", "open sesame"}[min(1, asked.Add(1)-1)]), nil
	}
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			if err := f.try(t, h, o); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if n := asked.Load(); n != 2 {
		t.Errorf("asked %d times, want 2: a wrong answer and the right one", n)
	}
}

// TestPassphraseOfRefusedKey: the machine does not take the key.
func TestPassphraseOfRefusedKey(t *testing.T) {
	f := newFixture(t, nil)
	h := f.host()
	h.SSH.Keys = []string{sshtest.NewKey(t, filepath.Join(f.home, "locked"), "secret").Path, f.key.Path}
	o := f.options()
	o.Ask = func(context.Context, string) ([]byte, error) { return nil, errors.New("asked") }
	if err := f.try(t, h, o); err != nil {
		t.Error(err)
	}
}

func TestKeyThatOthersCanRead(t *testing.T) {
	f := newFixture(t, nil)
	if err := os.Chmod(f.key.Path, 0o644); err != nil {
		t.Fatal(err)
	}
	err := f.try(t, f.host(), f.options())
	if err == nil {
		t.Fatal("used the key")
	}
	mustContain(t, err.Error(), "other users can read it", "chmod 600 "+f.key.Path)
}
