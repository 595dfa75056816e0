// SPDX-License-Identifier: Apache-2.0

package installer

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/credentials/sshkey"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/driver"
	"github.com/muster-project/muster/internal/workerpool/revision"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
)

// unpackedDir has the parts of the revision that have to be files. It is written again at each Load.
const unpackedDir = workerpool.ConfigDir + "/unpacked"

// Load reads the revision of the control plane whose file system is at root.
func Load(root string) (*Installer, error) {
	in := &Installer{root: root, Drivers: map[string]driver.Driver{}, DrainTimeout: 2 * time.Minute, ProbeTimeout: time.Minute}
	in.loaded = in.stamp()
	r, text, err := readJSON[revision.Revision](in.path(workerpool.RevisionPath))
	secrets, _, noSecrets := readJSON[revision.Secrets](in.path(workerpool.SecretsPath))
	mark, noMark := os.ReadFile(in.path(facts.ClusterFile))
	if err := cmp.Or(err, noSecrets, noMark); err != nil {
		return nil, err
	}
	in.Revision = workerpool.RevisionID{SHA256: fmt.Sprintf("%x", sha256.Sum256(text)), Written: time.Unix(0, in.loaded[0])}
	for i, path := range r.Images {
		r.Images[i] = in.path(path)
	}
	if in.Inventory, err = r.Inventory(secrets); err != nil {
		return nil, err
	}
	in.Self = preflight.HostName(string(mark))
	if _, ok := in.Inventory.Host(in.Self); !ok {
		return nil, fmt.Errorf("the stored inventory has no host %q", in.Self)
	}
	for i, h := range in.Inventory.Hosts {
		in.Inventory.Hosts[i].SSH = inventory.SSH{Local: h.Name == in.Self, Direct: true}
	}
	needed := slices.Clone(r.Images)
	for _, sum := range r.Blobs {
		needed = append(needed, filepath.Join(in.path(step.StagedDir), sum))
	}
	for _, path := range needed { // without one of them, each new machine would fail
		if _, err := os.Stat(path); err != nil {
			return nil, err
		}
	}
	in.prune(needed)
	return in, in.unpack(r, secrets)
}

func (in *Installer) path(name string) string { return filepath.Join(in.root, name) }

func readJSON[T revision.Revision | revision.Secrets](path string) (value T, text []byte, err error) {
	text, err = os.ReadFile(path)
	if err != nil {
		return value, nil, err
	}
	if err := json.Unmarshal(text, &value); err != nil {
		return value, nil, fmt.Errorf("decode %s: %w", path, err)
	}
	return value, text, nil
}

// stamp changes when `muster apply` writes the revision or its secrets.
func (in *Installer) stamp() (times [2]int64) {
	for i, name := range []string{workerpool.RevisionPath, workerpool.SecretsPath} {
		if info, err := os.Stat(in.path(name)); err == nil {
			times[i] = info.ModTime().UnixNano()
		}
	}
	return times
}

// Outdated reports whether Load has to be called again.
func (in *Installer) Outdated() bool { return in.stamp() != in.loaded }

func (in *Installer) unpack(r revision.Revision, secrets revision.Secrets) (err error) {
	dir := in.path(unpackedDir)
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if in.bundle, err = linkBundle(filepath.Join(dir, "bundle"), in.path(step.StagedDir), r); err != nil {
		return err
	}
	for i := range in.Inventory.Pools {
		p := &in.Inventory.Pools[i]
		key, keyPath := []byte(secrets.Keys[p.Name]), filepath.Join(dir, p.Name+".key")
		public, err := sshkey.Public(key)
		if err == nil {
			err = os.WriteFile(keyPath, key, 0o600)
		}
		if err != nil {
			return fmt.Errorf("unpack the key of pool %s: %w", p.Name, err)
		}
		login := p.Template.SSH
		p.Template.SSH = inventory.SSH{User: login.User, Port: login.Port, FirstContact: login.FirstContact, Keys: []string{keyPath}, Direct: true}
		if p.Driver.Path == "" {
			in.Drivers[p.Name] = driver.Spares(p.Machines)
			continue
		}
		in.Drivers[p.Name] = driver.Script{Path: in.path(workerpool.DriverPath(p.Name)), Cluster: in.Inventory.Cluster, Pool: p.Name, User: login.User, PublicKey: public, Secret: key}
	}
	return nil
}

// linkBundle writes a bundle whose blobs are links into staged. It lacks those that no member needs.
func linkBundle(dir, staged string, r revision.Revision) (*bundle.Bundle, error) {
	blobs := filepath.Join(dir, "blobs", "sha256")
	index, err := bundle.EncodeIndex(r.Artifacts)
	errs := []error{err, os.MkdirAll(blobs, 0o700), os.WriteFile(filepath.Join(dir, "index.json"), index, 0o600)}
	for _, a := range r.Artifacts {
		manifest, err := bundle.EncodeManifest(a)
		errs = append(errs, err, os.WriteFile(fmt.Sprintf("%s/%x", blobs, sha256.Sum256(manifest)), manifest, 0o600))
	}
	for _, sum := range r.Blobs {
		errs = append(errs, os.Symlink(filepath.Join(staged, sum), filepath.Join(blobs, sum)))
	}
	if err := cmp.Or(errs...); err != nil {
		return nil, fmt.Errorf("unpack the bundle: %w", err)
	}
	return bundle.Open(dir)
}

// prune deletes the blobs and archives of former revisions. Those that are newer than this one belong to the next.
func (in *Installer) prune(needed []string) {
	for _, dir := range []string{in.path(step.StagedDir), in.path(workerpool.ImagesDir)} {
		entries, _ := os.ReadDir(dir) // it is missing without archives
		for _, e := range entries {
			path := filepath.Join(dir, e.Name())
			if info, err := e.Info(); err == nil && info.ModTime().UnixNano() < in.loaded[0] && !slices.Contains(needed, path) {
				os.Remove(path)
			}
		}
	}
}
