// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// OperatorKey returns the public key of an identity file of age. If there is no such file,
// it creates a key, and writes the file only if create is set.
func OperatorKey(path string, create bool) (recipient string, created bool, err error) {
	data, err := os.ReadFile(path)
	if err == nil {
		all, err := parseIdentities(data)
		if err != nil {
			return "", false, fmt.Errorf("read the key of the backups in %s: %w", path, err)
		}
		for _, one := range all {
			if key, is := one.(*age.X25519Identity); is {
				return key.Recipient().String(), false, nil
			}
		}
		return "", false, fmt.Errorf("read the key of the backups in %s: it has no AGE-SECRET-KEY-1 line", path)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", false, fmt.Errorf("read the key of the backups: %w", err)
	}
	key, err := age.GenerateX25519Identity()
	if err != nil || !create {
		return key.Recipient().String(), false, err
	}
	// As age-keygen writes it.
	text := fmt.Sprintf("# created: %s\n# public key: %s\n%s\n", time.Now().Format(time.RFC3339), key.Recipient(), key)
	if err := atomicfile.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", false, fmt.Errorf("create the key of the backups: %w", err)
	}
	if err := atomicfile.Write(path, 0o600, []byte(text)); err != nil {
		return "", false, fmt.Errorf("create the key of the backups: %w", err)
	}
	return key.Recipient().String(), true, nil
}

// SSHRecipient returns the public key of a private SSH key, if the file can decrypt backups. Keys of ECDSA and in
// hardware cannot. The file may have a passphrase.
func SSHRecipient(path string) (recipient string, ok bool) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", false
	}
	var public ssh.PublicKey
	signer, err := ssh.ParsePrivateKey(data)
	if locked, is := errors.AsType[*ssh.PassphraseMissingError](err); is {
		public = locked.PublicKey
	} else if err == nil {
		public = signer.PublicKey()
	}
	if public == nil {
		return "", false
	}
	recipient = strings.TrimSpace(string(ssh.MarshalAuthorizedKey(public)))
	_, err = parseRecipient(recipient)
	return recipient, err == nil
}
