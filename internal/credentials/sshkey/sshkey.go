// SPDX-License-Identifier: Apache-2.0

// Package sshkey creates SSH keys in the formats of ssh-keygen.
package sshkey

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// New returns a new ed25519 key: the private one as PEM with the comment, and the public
// one as "ssh-ed25519 AAAA...", without it.
func New(comment string) (private []byte, public string, err error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, "", fmt.Errorf("create an SSH key: %w", err)
	}
	return marshal(key, comment)
}

// newECDSA is New for a key on the curve P-256.
func newECDSA(comment string) (private []byte, public string, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, "", fmt.Errorf("create an SSH key: %w", err)
	}
	return marshal(key, comment)
}

func marshal(key crypto.Signer, comment string) (private []byte, public string, err error) {
	block, err := ssh.MarshalPrivateKey(key, comment)
	if err != nil {
		return nil, "", fmt.Errorf("create an SSH key: %w", err)
	}
	signer, err := ssh.NewSignerFromKey(key)
	if err != nil {
		return nil, "", fmt.Errorf("create an SSH key: %w", err)
	}
	return pem.EncodeToMemory(block), text(signer.PublicKey()), nil
}

// Create writes a new key to path, without a passphrase, and its public key to path.pub.
// It returns the public key with the comment, as a line of authorized_keys. If one of the
// files exists, nothing is written, and the error is fs.ErrExist.
func Create(path, comment string) (line string, err error) {
	return create(path, comment, New)
}

// CreateECDSA is Create for an ECDSA key. Hosts in FIPS mode refuse ed25519.
func CreateECDSA(path, comment string) (line string, err error) {
	return create(path, comment, newECDSA)
}

func create(path, comment string, generate func(comment string) ([]byte, string, error)) (line string, err error) {
	for _, name := range []string{path, path + ".pub"} {
		if _, err := os.Lstat(name); err == nil {
			return "", fmt.Errorf("create an SSH key: %w", &fs.PathError{Op: "create", Path: name, Err: fs.ErrExist})
		} else if !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("create an SSH key: %w", err)
		}
	}
	private, public, err := generate(comment)
	if err != nil {
		return "", err
	}
	line = public + " " + comment
	if err := atomicfile.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", fmt.Errorf("create an SSH key: %w", err)
	}
	if err := errors.Join(atomicfile.Write(path, 0o600, private), atomicfile.Write(path+".pub", 0o644, []byte(line+"\n"))); err != nil {
		return "", fmt.Errorf("create an SSH key: %w", err)
	}
	return line, nil
}

// Public returns the public key of a private one in PEM, as "ssh-ed25519 AAAA...".
func Public(private []byte) (string, error) {
	signer, err := ssh.ParsePrivateKey(private)
	if err != nil {
		return "", err
	}
	return text(signer.PublicKey()), nil
}

// Normalize returns a public key without its comment.
func Normalize(public string) (string, error) {
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(public))
	if err != nil {
		return "", err
	}
	return text(key), nil
}

func text(key ssh.PublicKey) string { return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key))) }
