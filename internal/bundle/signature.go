// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/muster-project/muster/internal/credentials/sshsignature"
)

const (
	// signatureFile is what `ssh-keygen -Y sign` writes beside the index. The
	// index has the digest of everything else.
	signatureFile = indexFile + ".sig"
	// SignatureNamespace distinguishes signatures of bundles from others by the
	// same key.
	SignatureNamespace = "muster-bundle"
)

// CheckSignature returns an error unless the bundle was signed with one of the
// keys, which are public keys as authorized_keys has them.
func (b *Bundle) CheckSignature(keys []string) error {
	index, err := readSmall(b.files, indexFile)
	if err != nil {
		return fmt.Errorf("check the signature of bundle %s: %w", b.path, err)
	}
	if sum(index) != b.index {
		return fmt.Errorf("check the signature of bundle %s: it was changed just now: run the command again", b.path)
	}
	signature, err := readSmall(b.files, signatureFile)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("bundle %s is not signed, and the inventory accepts signed bundles only: `ssh-keygen -Y sign -n %s -f KEY DIRECTORY/%s` signs the directory of a bundle (`muster help bundle-guide`)",
			b.path, SignatureNamespace, indexFile)
	}
	if err != nil {
		return fmt.Errorf("check the signature of bundle %s: %w", b.path, err)
	}
	if _, err := sshsignature.Check(index, signature, keys, SignatureNamespace); err != nil {
		return fmt.Errorf("check the signature of bundle %s with the inventory's bundleKeys: %w", b.path, err)
	}
	return nil
}
