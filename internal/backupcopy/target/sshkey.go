// SPDX-License-Identifier: Apache-2.0

package target

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"

	"golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/credentials/sshkey"
	"github.com/muster-project/muster/internal/system/storefile"
)

// comment is that of the keys.
const comment = "muster-backup"

// PublicKey returns the line for the authorized_keys file of an SFTP target, and creates
// the key if there is none.
func PublicKey(path string) (string, error) {
	key, err := loadKey(path)
	if err != nil {
		return "", err
	}
	return publicLine(key), nil
}

func publicLine(key ssh.Signer) string {
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key.PublicKey()))) + " " + comment
}

// keyFiles guards the creation of a key: targets share one, and are used at the same time.
var keyFiles sync.Mutex

// loadKey reads a private key, and creates it with the public one beside it if there is
// none.
func loadKey(path string) (ssh.Signer, error) {
	keyFiles.Lock()
	defer keyFiles.Unlock()
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := storefile.IgnoreMissing(os.Remove(path + ".pub")); err != nil { // of a private key that is lost
			return nil, fmt.Errorf("SSH key of the backups: %w", err)
		}
		if _, err := sshkey.CreateECDSA(path, comment); err != nil {
			return nil, err
		}
		data, err = os.ReadFile(path)
	}
	if err != nil {
		return nil, fmt.Errorf("SSH key of the backups: %w", err)
	}
	key, err := ssh.ParsePrivateKey(data)
	if err != nil {
		return nil, fmt.Errorf("SSH key of the backups in %s: %w", path, err)
	}
	return key, os.WriteFile(path+".pub", []byte(publicLine(key)+"\n"), 0o644)
}
