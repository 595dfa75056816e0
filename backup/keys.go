// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"filippo.io/age/armor"
	"golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/text/textfile"
)

// recipient adds its public key to the header of what is encrypted to it. age itself
// leaves it out, so that an error could not name the key that is needed. Other programs
// ignore the addition, as the format demands.
type recipient struct {
	age.Recipient
	key []string // the words of the public key
}

const recipientStanza = "muster-recipient"

// WrapWithLabels is age.RecipientWithLabels.
func (r recipient) WrapWithLabels(fileKey []byte) (stanzas []*age.Stanza, labels []string, err error) {
	if labelled, ok := r.Recipient.(age.RecipientWithLabels); ok {
		stanzas, labels, err = labelled.WrapWithLabels(fileKey)
	} else {
		stanzas, err = r.Wrap(fileKey)
	}
	return append(stanzas, &age.Stanza{Type: recipientStanza, Args: r.key}), labels, err
}

// names is an identity that decrypts nothing, and remembers to whom a file is encrypted.
type names struct{ keys []string }

func (n *names) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	for _, s := range stanzas {
		if s.Type == recipientStanza {
			n.keys = append(n.keys, strings.Join(s.Args, " "))
		}
	}
	return nil, age.ErrIncorrectIdentity
}

// attempt is an identity that remembers an error other than that of another key, such as
// a wrong passphrase.
type attempt struct {
	age.Identity
	err error
}

func (a *attempt) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	key, err := a.Identity.Unwrap(stanzas)
	_, ready := a.Identity.(*age.X25519Identity) // it needs no passphrase: an error is about the file
	if err != nil && !ready && !errors.Is(err, age.ErrIncorrectIdentity) {
		a.err = err
	}
	return key, err
}

// missing returns the error for a file that none of the private keys decrypts.
func (n *names) missing(tried []age.Identity) error {
	for _, identity := range tried {
		if key := publicKey(identity); key != "" && slices.Contains(n.keys, key) {
			return fmt.Errorf("it is damaged: it is encrypted to %s, whose private key does not decrypt it", key)
		}
	}
	want := "it does not name the public keys to which it is encrypted"
	if len(n.keys) > 0 {
		want = "it needs the private key of " + strings.Join(n.keys, " or of ")
	}
	return fmt.Errorf("none of the %d private keys decrypts it: %s", len(tried), want)
}

// publicKey returns the public key of an age key; "" for an SSH key, which has an error of
// its own for what is damaged.
func publicKey(identity age.Identity) string {
	switch key := identity.(type) {
	case *age.X25519Identity:
		return key.Recipient().String()
	case *age.HybridIdentity:
		return key.Recipient().String()
	}
	return ""
}

// ParseRecipients parses public keys: age1..., ssh-ed25519 or ssh-rsa. There has to be
// one: a backup contains the keys of the cluster.
func ParseRecipients(keys []string) ([]age.Recipient, error) {
	if len(keys) == 0 {
		return nil, errors.New("there is no public key to encrypt backups to: `age-keygen` creates one, and SSH keys work too")
	}
	var all []age.Recipient
	for i, key := range keys {
		r, err := parseRecipient(key)
		if err != nil {
			return nil, fmt.Errorf("public key %d: %w", i+1, err)
		}
		all = append(all, r)
	}
	return all, nil
}

func parseRecipient(key string) (age.Recipient, error) {
	words := strings.Fields(key)
	switch {
	case strings.Contains(key, "PRIVATE KEY") || strings.Contains(strings.ToUpper(key), "AGE-SECRET-KEY-"):
		return nil, errors.New("this is a private key, which must be kept outside the cluster: replace it, since others may have read it here")
	case len(words) >= 2 && strings.HasPrefix(words[0], "ssh-"):
		r, err := agessh.ParseRecipient(key)
		return recipient{r, words[:2]}, err
	case len(words) == 1 && strings.HasPrefix(key, "age1"):
		parsed, err := age.ParseRecipients(strings.NewReader(key))
		if err != nil {
			return nil, fmt.Errorf("%q: %w", key, err)
		}
		return recipient{parsed[0], words}, nil
	}
	return nil, fmt.Errorf("%q: want age1..., ssh-ed25519 or ssh-rsa", key)
}

// ErrNoKey means that none of the private keys belongs to a recipient.
var ErrNoKey = errors.New("no key on this computer decrypts it")

// CheckKeys returns nil if one of the private keys opens the backup. The error is ErrNoKey, or that of a key
// that fits and cannot be used, as without its passphrase.
func (e Entry) CheckKeys(identities []age.Identity) error {
	recipients, err := ParseRecipients(e.Recipients)
	if err != nil {
		return err
	}
	var header bytes.Buffer
	if _, err := age.Encrypt(&header, recipients...); err != nil {
		return err
	}
	_, err = age.Decrypt(&header, identities...)
	if len(identities) == 0 || errors.As(err, new(*age.NoIdentityMatchError)) {
		return fmt.Errorf("%w: it needs the private key of %s", ErrNoKey, strings.Join(e.Recipients, " or of "))
	}
	return err
}

// LoadIdentities reads the private keys of a file: that of age-keygen, or an SSH private
// key, without a passphrase.
func LoadIdentities(path string) ([]age.Identity, error) {
	return LoadProtectedIdentities(path, func() ([]byte, error) {
		return nil, errors.New("it has a passphrase: name its file with --key to enter that")
	})
}

// LoadProtectedIdentities is LoadIdentities for files that may have a passphrase. It calls
// passphrase when one is needed, which may be while a backup is opened.
func LoadProtectedIdentities(path string, passphrase func() ([]byte, error)) ([]age.Identity, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the private key: %w", err)
	}
	var identities []age.Identity
	switch {
	case bytes.HasPrefix(data, []byte("age-encryption.org/")), bytes.HasPrefix(data, []byte(armor.Header)):
		identities, err = decryptIdentities(data, passphrase)
	case bytes.HasPrefix(data, []byte("-----BEGIN")):
		identities, err = sshIdentity(data, passphrase)
	default:
		identities, err = parseIdentities(data)
	}
	if err != nil {
		return nil, fmt.Errorf("read the private key in %s: %w", path, err)
	}
	return identities, nil
}

// parseIdentities reads a key file of age, also with the spaces and the byte order mark of one that was pasted.
func parseIdentities(data []byte) ([]age.Identity, error) {
	var clean strings.Builder
	for line := range strings.Lines(textfile.Decode(string(data))) {
		clean.WriteString(strings.TrimSpace(line) + "\n")
	}
	return age.ParseIdentities(strings.NewReader(clean.String()))
}

// decryptIdentities reads a key file that was encrypted by `age --passphrase`.
func decryptIdentities(data []byte, passphrase func() ([]byte, error)) ([]age.Identity, error) {
	secret, err := passphrase()
	if err != nil {
		return nil, err
	}
	key, err := age.NewScryptIdentity(string(secret))
	if err != nil {
		return nil, err
	}
	var in io.Reader = bytes.NewReader(data)
	if bytes.HasPrefix(data, []byte(armor.Header)) {
		in = armor.NewReader(in)
	}
	plain, err := age.Decrypt(in, key)
	if err != nil {
		return nil, err
	}
	return age.ParseIdentities(plain)
}

func sshIdentity(data []byte, passphrase func() ([]byte, error)) ([]age.Identity, error) {
	identity, err := agessh.ParseIdentity(data)
	var locked *ssh.PassphraseMissingError
	if errors.As(err, &locked) {
		if locked.PublicKey == nil {
			return nil, errors.New("it is in an old format with a passphrase: `ssh-keygen -p -f FILE` converts it")
		}
		identity, err = agessh.NewEncryptedSSHIdentity(locked.PublicKey, data, passphrase)
	} else if err == nil {
		identity, err = withSecret(identity, data)
	}
	return []age.Identity{identity}, err
}
