// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// Registries writes how containerd reaches registries: a directory for each of them. It deletes those that it
// has written for others, and leaves alone what an administrator has written. containerd reads the files
// for each image, and is not restarted.
type Registries struct {
	Hosts []RegistryHosts
	// Missing is where passwords are that the operator's computer does not have. Files with them stay as
	// they are; empty: it has all.
	Missing string `json:",omitempty"`
}

var _ = step.Declare[Registries]("registries", step.Inverted)

func (r Registries) Reviewed() step.Step {
	r.Hosts = slices.Clone(r.Hosts)
	for i := range r.Hosts {
		c := &r.Hosts[i].Config
		c.Server.Password, c.Mirrors = "", slices.Clone(c.Mirrors)
		for k := range c.Mirrors {
			c.Mirrors[k].Password = ""
		}
	}
	return r
}

func (r Registries) Changes(ctx context.Context, h *host.Host) ([]step.Change, error) {
	files, err := r.files(h)
	if err != nil {
		return nil, err
	}
	unwanted, err := r.unwanted(h)
	if err != nil {
		return nil, err
	}
	var steps step.List
	for _, f := range files {
		if same, _ := sameButLogins(h, f); !same || r.Missing == "" {
			steps = append(steps, f)
		}
	}
	for _, dir := range unwanted {
		entries, err := os.ReadDir(h.Path(dir))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			steps = append(steps, step.Absent{Path: path.Join(dir, e.Name())})
		}
	}
	return step.AllChanges(ctx, h, steps)
}

// RegistryHosts is the directory of a registry.
type RegistryHosts struct {
	Name   string // as in images, or _default
	Config templates.RegistryHosts
	CA     string `json:",omitempty"` // of the registry's own certificate, PEM; see CAPath
	// Optional leaves the directory as it is if an administrator has written it.
	Optional bool `json:",omitempty"`
	// Own is set for a directory in templates.OwnRegistryHosts.
	Own bool `json:",omitempty"`
}

func (r RegistryHosts) file(name string) string {
	if r.Own {
		return path.Join(templates.OwnRegistryHosts, r.Name, name)
	}
	return registryFile(r.Name, name)
}

// CAPath returns the path of the file with CA.
func (r RegistryHosts) CAPath() string { return r.file(registryCA) }

const (
	registryConfig = "hosts.toml"
	registryCA     = "ca.pem"
)

// RegistryCA returns the path of the file with RegistryHosts.CA, unless Own is set.
func RegistryCA(name string) string { return registryFile(name, registryCA) }

func registryFile(name, file string) string {
	return path.Join(templates.ContainerdRegistryHosts, name, file)
}

func (Registries) String() string { return "how containerd reaches registries" }

// Touches returns the files.
func (r Registries) Touches() []step.Touch {
	var names []string
	for _, one := range r.Hosts {
		names = append(names, one.file(registryConfig))
		if one.CA != "" {
			names = append(names, one.CAPath())
		}
	}
	return step.TouchPaths(names...)
}

// files returns all files. Only root can read the configuration, as it may have passwords.
func (r Registries) files(h *host.Host) ([]step.File, error) {
	var all []step.File
	for _, one := range r.Hosts {
		if one.Optional && administrators(h, one.Name) {
			continue
		}
		text, err := one.Config.Render()
		if err != nil {
			return nil, fmt.Errorf("registry %s: %w", one.Name, err)
		}
		if one.CA != "" {
			all = append(all, step.File{Path: one.CAPath(), Mode: 0o644, Data: one.CA})
		}
		all = append(all, step.File{Path: one.file(registryConfig), Mode: 0o600, Data: string(text)})
	}
	return all, nil
}

// administrators reports whether the directory of a registry has files that Do has not written: another hosts.toml, or
// the certificates that containerd reads without one (core/remotes/docker/config/hosts.go, loadCertFiles).
func administrators(h *host.Host, name string) bool {
	if text, err := os.ReadFile(h.Path(registryFile(name, registryConfig))); err == nil {
		return !strings.HasPrefix(string(text), templates.RegistryHeader)
	}
	certificates, _ := filepath.Glob(h.Path(registryFile(name, "*.c*rt"))) // .crt and .cert; the pattern is valid
	return len(certificates) > 0
}

// Done compares all files. Without the passwords, it compares the rest.
func (r Registries) Done(ctx context.Context, h *host.Host) (bool, error) {
	all, err := r.files(h)
	if err != nil {
		return false, err
	}
	for _, f := range all {
		done, err := f.Done(ctx, h)
		if err == nil && !done && r.Missing != "" {
			done, err = sameButLogins(h, f)
		}
		if err != nil || !done {
			return false, err
		}
	}
	old, err := r.unwanted(h)
	return len(old) == 0, err
}

// logins matches what templates.RegistryHost.Login returns.
var logins = regexp.MustCompile(`"Basic [A-Za-z0-9+/=]+"`)

// sameButLogins reports whether the host has a file with other passwords.
func sameButLogins(h *host.Host, f step.File) (bool, error) {
	have, err := os.ReadFile(h.Path(f.Path))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && logins.ReplaceAllString(string(have), "") == logins.ReplaceAllString(f.Data, ""), err
}

// Do writes the files that differ, the CAs first, and deletes directories that are not wanted any more.
func (r Registries) Do(ctx context.Context, h *host.Host) error {
	if r.Missing != "" {
		return fmt.Errorf("the operator's computer does not have the password for a registry: it would be in %s", r.Missing)
	}
	all, err := r.files(h)
	if err != nil {
		return err
	}
	for _, f := range all {
		if err := (step.Directory{Path: path.Dir(f.Path), Mode: 0o755}).Do(ctx, h); err != nil {
			return err
		}
		if err := f.Do(ctx, h); err != nil {
			return err
		}
	}
	old, err := r.unwanted(h)
	for _, dir := range old {
		err = errors.Join(err, os.RemoveAll(h.Path(dir)))
		step.NoteFileWritten(h, path.Join(dir, registryConfig))
		step.NoteFileWritten(h, path.Join(dir, registryCA))
	}
	return err
}

// unwanted returns the directories that Do has written and that r does not have.
func (r Registries) unwanted(h *host.Host) ([]string, error) {
	configs, err := fs.Glob(os.DirFS(h.Path("/")), "etc/containerd/*certs.d/*/"+registryConfig)
	var dirs []string
	for _, config := range configs {
		config = "/" + config
		if slices.ContainsFunc(r.Hosts, func(one RegistryHosts) bool { return one.file(registryConfig) == config }) {
			continue
		}
		text, errRead := os.ReadFile(h.Path(config))
		if err = errors.Join(err, errRead); strings.HasPrefix(string(text), templates.RegistryHeader) {
			dirs = append(dirs, path.Dir(config))
		}
	}
	return dirs, err
}
