// SPDX-License-Identifier: Apache-2.0

package bundle_test

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/bundle"
)

func newSigner(t *testing.T) (ssh.Signer, string) {
	t.Helper()
	_, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := ssh.NewSignerFromKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return signer, string(ssh.MarshalAuthorizedKey(signer.PublicKey()))
}

func TestCheckSignature(t *testing.T) {
	dir := t.TempDir()
	if err := bundle.Write(dir, nil); err != nil {
		t.Fatal(err)
	}
	b, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	signer, key := newSigner(t)
	_, other := newSigner(t)
	sign := func(namespace string) {
		t.Helper()
		index, err := os.Open(filepath.Join(dir, "index.json"))
		if err != nil {
			t.Fatal(err)
		}
		defer index.Close()
		signature, err := sshsig.Sign(index, signer, sshsig.HashSHA512, namespace)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "index.json.sig"), sshsig.Armor(signature), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	refused := func(name, want string, keys ...string) {
		t.Helper()
		if err := b.CheckSignature(keys); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
	refused("no signature", "ssh-keygen -Y sign", key)
	sign("file")
	refused("a signature for another purpose", "since it was signed", key)
	sign(bundle.SignatureNamespace)
	refused("another key", "not one of the accepted keys", other)
	if err := b.CheckSignature([]string{other, key}); err != nil {
		t.Error(err)
	}
	if faults := b.Verify(t.Context()); len(faults) > 0 {
		t.Errorf("the signature is a fault of the bundle: %v", faults)
	}
	file := filepath.Join(t.TempDir(), "packed.zip")
	if err := b.Pack(t.Context(), file); err != nil {
		t.Fatal(err)
	}
	packed, err := bundle.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := packed.CheckSignature([]string{key}); err != nil {
		t.Errorf("packed: %v", err)
	}
}
