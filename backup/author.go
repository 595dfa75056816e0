// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"
)

// TokenDir has the Tokens on a control plane, and in its backups.
const TokenDir = "/etc/muster/backup-tokens"

// Token is a secret that is derived from a private key and the name of a cluster. The control planes put it into their
// backups, so any copy of that key recognizes them. The public key, which is enough to write a backup, does not reveal
// it, and it does not reveal the private key.
type Token string

// TokenOf returns the token of a private key. A key that still needs its passphrase has none.
func TokenOf(key age.Identity, cluster string) (token Token, ok bool) {
	var secret []byte
	switch key := key.(type) {
	case *age.X25519Identity:
		secret = []byte(key.String())
	case *age.HybridIdentity:
		secret = []byte(key.String())
	case sshKey:
		secret = key.secret
	default:
		return "", false
	}
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("muster/backup-token/v1 " + cluster))
	return Token(hex.EncodeToString(mac.Sum(nil))), true
}

// Path returns the file of the token, whose name is no secret.
func (t Token) Path() string { return fmt.Sprintf("%s/%.8x", TokenDir, sha256.Sum256([]byte(t))) }

// hasToken reports whether the backup has the token of one of the keys.
func (a *Archive) hasToken(keys []age.Identity) bool {
	for _, key := range keys {
		token, ok := TokenOf(key, a.Manifest.Cluster)
		if ok && hmac.Equal(a.others[token.Path()], []byte(token)) {
			return true
		}
	}
	return false
}

// sshKey is an SSH key without a passphrase.
type sshKey struct {
	age.Identity
	secret []byte // does not depend on the format or the comment of the file
}

// withSecret adds the secret of an SSH key, which package agessh does not return.
func withSecret(identity age.Identity, file []byte) (age.Identity, error) {
	private, err := ssh.ParseRawPrivateKey(file)
	switch private := private.(type) {
	case *ed25519.PrivateKey:
		return sshKey{identity, private.Seed()}, nil
	case ed25519.PrivateKey:
		return sshKey{identity, private.Seed()}, nil
	case *rsa.PrivateKey:
		return sshKey{identity, private.D.Bytes()}, nil
	}
	return identity, err
}

// IsSSH reports whether a recipient is an SSH key.
func IsSSH(recipient string) bool { return strings.HasPrefix(recipient, "ssh-") }
