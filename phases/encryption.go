// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// Encryption is how far the cluster is with the keys for Secrets in etcd.
type Encryption struct {
	encryption.Stages        // that are left
	New               string // key that is created on ControlPlane; empty if there is one
}

// Encryption returns which keys the control planes need next. A new cluster has a key from
// its first Secret on. One of an earlier version gets a key in stages, as its API servers
// write without encryption until all of them can read with it.
func (c Cluster) Encryption() (Encryption, error) {
	files := c.keyFiles()
	if encryption.Newest(files) != "" {
		return Encryption{Stages: encryption.Next(files)}, nil
	}
	for _, h := range c.ControlPlanes() {
		if c.Facts[h.Name].Encrypts {
			return Encryption{}, fmt.Errorf("%s: the keys for Secrets in etcd are lost: no control plane that answers has %s. "+
				"Restore the file from a backup (`muster help backup-and-restore lost-keys`), or start the control plane that has it", h.Name, encryption.Path)
		}
	}
	e := Encryption{New: encryption.NewName("", c.Time)}
	e.Only = []string{e.New}
	if slices.ContainsFunc(slices.Collect(maps.Values(c.Facts)), hasRun) {
		current := []string{encryption.None}
		if len(files) > 0 && files[0] != nil { // imported from kubeadm
			current = files[0]
		}
		e.Stages = encryption.To(current, e.New)
	}
	return e, nil
}

// hasRun reports whether a cluster may have Secrets already.
func hasRun(f facts.Facts) bool { return f.Serves || f.Served || f.Database }

// keyFiles returns the keys of each control plane that has some, or an API server.
func (c Cluster) keyFiles() [][]string {
	var files [][]string
	for _, h := range c.ControlPlanes() {
		if f := c.Facts[h.Name]; f.EncryptionKeys != nil || f.Serves || f.Served {
			files = append(files, f.EncryptionKeys)
		}
	}
	return files
}

// Rotation returns the stages to a new key, or those that are left of an earlier rotation.
func (c Cluster) Rotation() (Encryption, error) {
	e, err := c.Encryption()
	unfinished := func(f []string) bool { return !slices.Equal(f, e.Only) }
	if err != nil || e.New != "" || slices.ContainsFunc(c.keyFiles(), unfinished) {
		return e, err
	}
	e.New = encryption.NewName(e.Only[0], c.Time)
	e.Stages = encryption.To(e.Only, e.New)
	return e, nil
}

// AllServers returns an error unless the plan can change every API server that runs. One
// that does not get a new key could not read what the others write.
func (c Cluster) AllServers() error {
	var absent []string
	for _, h := range c.ControlPlanes() {
		if _, answers := c.Facts[h.Name]; !answers {
			absent = append(absent, h.Name)
		}
	}
	switch {
	case len(absent) > 0:
		return fmt.Errorf("%s cannot be reached, and every API server needs a new key before it is used: start the host, or remove it with `muster remove --dead`", absent[0])
	case len(c.Former) > 0:
		return fmt.Errorf("%s runs an API server, but is not a control plane in the inventory: remove it first", c.Former[0])
	}
	return nil
}

// Keys returns the step that gives a control plane keys for Secrets.
func (e Encryption) Keys(c Cluster, h inventory.Host, names []string) certstep.EncryptionKeys {
	s := certstep.EncryptionKeys{Owner: templates.KubeUser, Keys: names}
	if h.Name == c.ControlPlane().Name {
		s.New = e.New
	}
	return s
}

// ErrNoKeys is the error of a rotation in a cluster whose API servers do not encrypt yet.
var ErrNoKeys = errors.New("no API server encrypts Secrets yet: run `muster apply`")
