// SPDX-License-Identifier: Apache-2.0

// Package sshsignature checks signatures that `ssh-keygen -Y sign` wrote (OpenSSH,
// PROTOCOL.sshsig).
package sshsignature

import (
	"bytes"
	"fmt"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"
)

// Check returns the fingerprint of the key that signed a message, and an error unless it
// is one of keys, which are public keys as authorized_keys has them. The signature is
// only valid for the namespace for which it was made (ssh-keygen -n).
func Check(message, signature []byte, keys []string, namespace string) (fingerprint string, err error) {
	signed, err := sshsig.Unarmor(signature)
	if err != nil {
		return "", fmt.Errorf("not a signature of ssh-keygen: %w", err)
	}
	fingerprint = ssh.FingerprintSHA256(signed.PublicKey)
	for _, text := range keys {
		key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(text))
		if err != nil {
			return "", fmt.Errorf("read the public key %q: %w", text, err)
		}
		if !bytes.Equal(key.Marshal(), signed.PublicKey.Marshal()) {
			continue
		}
		if err := sshsig.Verify(bytes.NewReader(message), signed, key, signed.HashAlgorithm, namespace); err != nil {
			return "", fmt.Errorf("changed since it was signed with the key %s: %w", fingerprint, err)
		}
		return fingerprint, nil
	}
	return "", fmt.Errorf("signed with the key %s, which is not one of the accepted keys", fingerprint)
}
