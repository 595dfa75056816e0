// SPDX-License-Identifier: Apache-2.0

// Package poolplan plans the revision from which control planes install the members of pools.
package poolplan

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"

	"github.com/muster-project/muster/internal/credentials/secret"
	"github.com/muster-project/muster/internal/credentials/sshkey"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/workerpool/revision"
	"github.com/muster-project/muster/inventory"
)

// Inputs are what a revision needs from the operator's computer, besides the inventory and the bundle.
type Inputs struct {
	// Secrets is nil if the control planes keep those that they have.
	Secrets  *revision.Secrets
	Archives []Archive
}

// Archive is a file with images.
type Archive struct {
	Path string
	Blob step.Blob
}

// ReadSecrets returns the keys of all pools, and the passwords of all registries.
func ReadSecrets(inv inventory.Inventory, home string) (*revision.Secrets, error) {
	s := &revision.Secrets{Keys: map[string]secret.Text{}, Passwords: map[string]secret.Text{}}
	for _, p := range inv.Pools {
		path := inventory.ExpandHome(p.Template.SSH.Keys[0], home)
		key, err := os.ReadFile(path)
		if err == nil {
			_, err = sshkey.Public(key)
		}
		if err != nil {
			return nil, fmt.Errorf("read the SSH key of pool %s: %w; %s has to be a private key without a passphrase", p.Name, err, path)
		}
		s.Keys[p.Name] = secret.Text(key)
	}
	for _, server := range inv.Registries.Servers {
		if server.User != "" && server.Password.Text == "" {
			return nil, fmt.Errorf("the nodes of pools need the password of %s: put it into %s", server.Name, server.Password.Source())
		}
		s.Passwords[server.Name] = server.Password.Text
	}
	return s, nil
}

// ReadArchive computes the checksum of a file.
func ReadArchive(path string) (Archive, error) {
	file, err := os.Open(path)
	if err != nil {
		return Archive{}, err
	}
	defer file.Close()
	hash := sha256.New()
	size, err := io.Copy(hash, file)
	sum := fmt.Sprintf("%x", hash.Sum(nil))
	return Archive{path, step.Blob{SHA256: sum, Size: size, Compressed: sum, Transfer: size}}, err
}
