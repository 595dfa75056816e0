// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"errors"
	"fmt"
	"io"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/kube/kubeconfig"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// UnverifiedError is a backup whose author neither a private key nor a kubeconfig can verify.
type UnverifiedError struct{ Kubeconfig Kubeconfig }

// Reason is the error without what to do.
func (e *UnverifiedError) Reason() string {
	return fmt.Sprintf("the author of the backup cannot be verified: it has no token of your keys, and %s has no cluster %s. Anyone who knows the public key can write a backup",
		e.Kubeconfig.Path, e.Kubeconfig.Context)
}

func (e *UnverifiedError) Error() string {
	return e.Reason() + ". Use another backup, name a kubeconfig of the cluster with --kubeconfig and --context, or pass --unverified if no one else could have replaced the file"
}

// checkAuthor refuses a backup that is not of the cluster, or lacks the private key of a CA
// that the kubeconfig has for it: everyone who knows the public key can write a backup, with any
// certificate, but not with that key. If the kubeconfig has no such cluster, the backup has to be Authentic,
// unless unverified allows any author.
func (c *Cluster) checkAuthor(a *backup.Archive, kube Kubeconfig, unverified bool) error {
	name := c.Inventory.Cluster
	if a.Manifest.Cluster != name {
		return fmt.Errorf("the backup is of cluster %s, and the inventory of %s", a.Manifest.Cluster, name)
	}
	own, err := readBackup(a, phases.PKI(pki.Kubernetes.CertFile()))
	if err != nil {
		return err
	}
	if err := errors.Join(a.CheckAuthor(phases.PKI(pki.Kubernetes.KeyFile()), own), kube.SetDefaults(name)); err != nil {
		return err
	}
	// The entry is replaced after the restore, which must not fail then.
	if _, _, err := kubeconfig.Existing(kube.Path, kube.Context, own); err != nil {
		return fmt.Errorf("your kubeconfig does not trust the backup's CA, so the backup is from before a rotation of the CAs, of another cluster, or forged: %w", err)
	}
	trusted, err := kubeconfig.Trusted(kube.Path, kube.Context)
	if err != nil {
		return err
	}
	switch {
	case len(trusted) > 0:
	case a.Authentic:
		return nil
	case unverified:
		c.warn("the author of the backup is not verified")
		return nil
	default:
		return &UnverifiedError{Kubeconfig: kube}
	}
	// While the CA is replaced, a backup has the keys of both, and a kubeconfig may trust either.
	for _, ca := range []pki.CA{pki.Kubernetes, pki.Kubernetes.Of(pki.Former), pki.Kubernetes.Of(pki.New)} {
		if a.CheckAuthor(phases.PKI(ca.KeyFile()), trusted) == nil {
			return nil
		}
	}
	return fmt.Errorf("the backup is forged: it has a CA certificate of cluster %s in %s, but not its private key; use another backup, and find out who could write this one",
		kube.Context, kube.Path)
}

// readEncryptionKeys returns the keys for Secrets.
func readEncryptionKeys(a *backup.Archive) ([]encryption.Key, error) {
	text, err := readBackup(a, encryption.Path)
	if err != nil {
		return nil, err
	}
	keys, err := encryption.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s of the backup: %w", encryption.Path, err)
	}
	return keys, nil
}

func readBackup(a *backup.Archive, name string) ([]byte, error) {
	content, err := a.Open(name)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(content)
	if err != nil {
		return nil, fmt.Errorf("read %s of the backup: %w", name, err)
	}
	return text, nil
}

// backupInventory returns the inventory of the backup.
func backupInventory(a *backup.Archive) (inventory.Inventory, error) {
	text, err := readBackup(a, templates.InventoryPath)
	if err != nil {
		return inventory.Inventory{}, err
	}
	inv, err := inventory.ParseStored(text)
	if err != nil {
		return inv, fmt.Errorf("the inventory of the backup: %w", err)
	}
	return inv, nil
}
