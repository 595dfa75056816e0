// SPDX-License-Identifier: Apache-2.0

package backup_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/pki"
)

func writeFile(t testing.TB, path, text string, mode os.FileMode) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
	return path
}

// ageKey creates a key pair, with the private key in a file.
func ageKey(t testing.TB) (public, file string) {
	t.Helper()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return key.Recipient().String(), writeFile(t, filepath.Join(t.TempDir(), "age.key"), "# a comment\n"+key.String()+"\n", 0o600)
}

func sshKey(t testing.TB, private any, passphrase string) (public, file string) {
	t.Helper()
	block, err := ssh.MarshalPrivateKey(private, "")
	if passphrase != "" {
		block, err = ssh.MarshalPrivateKeyWithPassphrase(private, "", []byte(passphrase))
	}
	if err != nil {
		t.Fatal(err)
	}
	signer, err := ssh.NewSignerFromKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return string(ssh.MarshalAuthorizedKey(signer.PublicKey())), writeFile(t, filepath.Join(t.TempDir(), "id"), string(pem.EncodeToMemory(block)), 0o600)
}

func edKey(t testing.TB) ed25519.PrivateKey {
	t.Helper()
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func identities(t testing.TB, file string) []age.Identity {
	t.Helper()
	all, err := backup.LoadIdentities(file)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

var created = time.Date(2026, 12, 22, 1, 2, 3, 4, time.UTC)

// sources are a database of several blocks, which zstd cannot compress, and a key.
func sources(t testing.TB) []backup.Source {
	t.Helper()
	dir := t.TempDir()
	return []backup.Source{
		{Name: backup.Database, Path: writeFile(t, filepath.Join(dir, "db"), rand.Text()+random(200_000), 0o600)},
		{Name: "/etc/kubernetes/pki/ca.key", Path: writeFile(t, filepath.Join(dir, "ca.key"), "a secret", 0o640)},
	}
}

func random(size int) string {
	data := make([]byte, size)
	_, _ = rand.Read(data)
	return string(data)
}

func create(t testing.TB, files []backup.Source, keys ...string) []byte {
	t.Helper()
	recipients, err := backup.ParseRecipients(keys)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if _, err := backup.Create(&out, recipients, backup.Manifest{Cluster: "c", Host: "h", Created: created}, files); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestEveryRecipientOpensABackup(t *testing.T) {
	files := sources(t)
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	agePublic, ageFile := ageKey(t)
	edPublic, edFile := sshKey(t, edKey(t), "")
	rsaPublic, rsaFile := sshKey(t, rsaKey, "")
	lockedPublic, lockedFile := sshKey(t, edKey(t), "word")
	data := create(t, files, agePublic, edPublic, rsaPublic, lockedPublic)
	for _, file := range []string{ageFile, edFile, rsaFile, lockedFile} {
		keys, err := backup.LoadProtectedIdentities(file, func() ([]byte, error) { return []byte("word"), nil })
		if err != nil {
			t.Fatal(err)
		}
		a, err := backup.Open(bytes.NewReader(data), keys...)
		if err != nil {
			t.Errorf("%s: %v", file, err)
			continue
		}
		for i, source := range files {
			want, err := os.ReadFile(source.Path)
			if err != nil {
				t.Fatal(err)
			}
			r, err := a.Open(source.Name)
			if err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(r)
			if err != nil || !bytes.Equal(got, want) || a.Manifest.Files[i].Size != int64(len(want)) {
				t.Errorf("%s: %d bytes, %v, want %d", source.Name, len(got), err, len(want))
			}
		}
		if _, err := a.Open("/etc/passwd"); err == nil {
			t.Error("a file that is not there was opened")
		}
		m := a.Manifest
		if m.Cluster != "c" || m.Schema != backup.Schema || !m.Created.Equal(created.Truncate(time.Second)) || m.Files[1].Mode != 0o640 || m.Size != m.Files[0].Size {
			t.Errorf("manifest: %+v", m)
		}
		if err := a.Close(); err != nil {
			t.Error(err)
		}
	}
	if _, err := backup.Open(bytes.NewReader(data), identities(t, lockedFile)...); err == nil || !strings.Contains(err.Error(), "passphrase") {
		t.Errorf("without the passphrase: %v", err)
	}
}

func TestDamagedBackups(t *testing.T) {
	public, file := ageKey(t)
	otherPublic, otherFile := ageKey(t)
	edPublic, _ := sshKey(t, edKey(t), "")
	right := identities(t, file)
	whole := create(t, sources(t), public)
	flipped := func(at int) []byte {
		data := slices.Clone(whole)
		data[(at+len(data))%len(data)] ^= 1
		return data
	}
	for name, test := range map[string]struct {
		data []byte
		keys []age.Identity
		want string
	}{
		"empty":              {nil, right, "it is empty"},
		"cut in its name":    {whole[:10], right, "it was cut off"},
		"cut in its header":  {whole[:100], right, "it was cut off"},
		"cut in a block":     {whole[:len(whole)/2], right, "it was cut off"},
		"cut at the end":     {whole[:len(whole)-1], right, "it was cut off"},
		"header changed":     {flipped(60), right, "it is damaged"},
		"content changed":    {flipped(len(whole) / 3), right, "it is damaged"},
		"last byte changed":  {flipped(-1), right, "its end is damaged"},
		"more behind it":     {append(slices.Clone(whole), 'x'), right, "damaged"},
		"another key":        {whole, identities(t, otherFile), "none of the 1 private keys decrypts it: it needs the private key of " + public},
		"no key":             {whole, nil, "none of the 0 private keys"},
		"other recipients":   {create(t, sources(t), otherPublic, edPublic), right, otherPublic + " or of " + strings.TrimSpace(edPublic)},
		"not a backup":       {[]byte("PK\x03\x04 and so on, for a while"), right, "it is not a backup"},
		"encrypted, but not": {encrypt(t, public, "some text"), right, "not a backup"},
	} {
		a, err := backup.Open(bytes.NewReader(test.data), test.keys...)
		if a != nil || err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
	for at := 32; at < 75; at++ { // the key of the first recipient in the header
		if _, err := backup.Open(bytes.NewReader(flipped(at)), right...); err == nil || !strings.Contains(err.Error(), "it is damaged") {
			t.Errorf("byte %d changed: %v", at, err)
		}
	}
	// Blocks of age have 64 KiB, and 16 bytes more when they are encrypted.
	for size := len(whole) % (64<<10 + 16); size < len(whole); size += 64<<10 + 16 {
		if _, err := backup.Open(bytes.NewReader(whole[:size]), right...); err == nil || !strings.Contains(err.Error(), "cut off") {
			t.Errorf("cut after %d of %d bytes: %v", size, len(whole), err)
		}
	}
	broken := errors.New("the disk does not answer")
	if _, err := backup.Open(io.MultiReader(bytes.NewReader(whole[:1000]), failing{broken}), right...); !errors.Is(err, broken) {
		t.Errorf("a disk that fails: %v", err)
	}
}

func TestForgedBackupsAreFound(t *testing.T) {
	public, file := ageKey(t)
	var certificates, keys [2][]byte
	for i := range certificates {
		var err error
		if certificates[i], keys[i], err = pki.NewCA("kubernetes", time.Now(), pki.CAValidity); err != nil {
			t.Fatal(err)
		}
	}
	files := sources(t)
	writeFile(t, files[1].Path, string(keys[0]), 0o600)
	a, err := backup.Open(bytes.NewReader(create(t, files, public)), identities(t, file)...)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	for _, known := range [][]byte{certificates[0], slices.Concat(certificates[1], certificates[0])} {
		if err := a.CheckAuthor(files[1].Name, known); err != nil {
			t.Error(err)
		}
	}
	for want, known := range map[string][]byte{"or is forged": certificates[1], "not the key": nil} {
		if err := a.CheckAuthor(files[1].Name, known); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	if err := a.CheckAuthor("/missing", certificates[0]); err == nil {
		t.Error("a key that is not in the backup was accepted")
	}
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

func encrypt(t *testing.T, key, text string) []byte {
	t.Helper()
	recipients, err := age.ParseRecipients(strings.NewReader(key))
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	w, err := age.Encrypt(&out, recipients...)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(w, text); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestFilesThatCannotBeInABackup(t *testing.T) {
	public, _ := ageKey(t)
	recipients, err := backup.ParseRecipients([]string{public})
	if err != nil {
		t.Fatal(err)
	}
	files := sources(t)
	for name, test := range map[string]struct {
		files []backup.Source
		want  string
	}{
		"none":          {nil, "first file is not etcd.db"},
		"no database":   {files[1:], "first file is not etcd.db"},
		"twice":         {append(slices.Clone(files), files[1]), "twice"},
		"relative":      {[]backup.Source{files[0], {Name: "ca.key", Path: files[1].Path}}, "absolute"},
		"does not exit": {[]backup.Source{files[0], {Name: "/x", Path: "/nonexistent"}}, "/nonexistent"},
		"a directory":   {[]backup.Source{files[0], {Name: "/x", Path: t.TempDir()}}, "not a regular file"},
	} {
		if _, err := backup.Create(io.Discard, recipients, backup.Manifest{}, test.files); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
}

func TestKeysThatCannotBeUsed(t *testing.T) {
	public, file := ageKey(t)
	private, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	secret := strings.Fields(string(private))[3]
	for _, test := range []struct {
		keys []string
		want string
	}{
		{nil, "no public key"},
		{[]string{public, secret}, "public key 2: this is a private key"},
		{[]string{"age1xyz"}, "age1xyz"},
		{[]string{"ecdsa-sha2-nistp256 AAAA"}, "want age1"},
		{[]string{"ssh-ed25519 AAAA"}, "ssh-ed25519"},
	} {
		_, err := backup.ParseRecipients(test.keys)
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%q: %v, want %q", test.keys, err, test.want)
		}
	}
	if _, err := backup.LoadIdentities(writeFile(t, filepath.Join(t.TempDir(), "key"), public, 0o600)); err == nil {
		t.Error("a public key was read as a private one")
	}
}

// The key of one backup lets another machine open it, and no other one.
func TestFileKeysOpenOneBackup(t *testing.T) {
	public, file := ageKey(t)
	_, otherFile := ageKey(t)
	data, second := create(t, sources(t), public), create(t, sources(t), public)
	key, err := backup.FileKey(bytes.NewReader(data[:1000]), identities(t, file)...)
	if err != nil {
		t.Fatal(err)
	}
	a, err := backup.Open(bytes.NewReader(data), age.NewInjectedFileKeyIdentity(key))
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	if other, err := backup.Open(bytes.NewReader(second), age.NewInjectedFileKeyIdentity(key)); err == nil {
		other.Close()
		t.Error("the key opens another backup")
	}
	if _, err := backup.FileKey(bytes.NewReader(data), identities(t, otherFile)...); err == nil || !strings.Contains(err.Error(), "it needs the private key of "+public) {
		t.Errorf("with another private key: %v", err)
	}
}
