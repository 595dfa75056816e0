// SPDX-License-Identifier: Apache-2.0

package sshkey_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/credentials/sshkey"
)

func TestCreate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "dir", "key")
	line, err := sshkey.Create(path, "muster")
	if err != nil {
		t.Fatal(err)
	}
	private, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	key, err := ssh.ParsePrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	if want := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key.PublicKey()))) + " muster"; line != want {
		t.Errorf("%q, want %q", line, want)
	}
	if public, err := os.ReadFile(path + ".pub"); err != nil || string(public) != line+"\n" {
		t.Errorf("%q, %v", public, err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	// Neither file of a pair is replaced.
	for _, left := range []string{path, path + ".pub"} {
		other := map[string]string{path: path + ".pub", path + ".pub": path}[left]
		if err := os.Rename(other, other+".away"); err != nil {
			t.Fatal(err)
		}
		if _, err := sshkey.Create(path, "muster"); !errors.Is(err, fs.ErrExist) {
			t.Errorf("%s exists: %v", left, err)
		}
		if err := os.Rename(other+".away", other); err != nil {
			t.Fatal(err)
		}
	}
}
