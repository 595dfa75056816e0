// SPDX-License-Identifier: Apache-2.0

// Package host gives access to the machine that a program runs on: its files, systemd
// units and programs, and the API server, with the machine's certificates.
//
// All access is through Host. In tests its root is a temporary directory, and its parts
// are fakes (package steptest). Package local implements the parts for a real machine.
package host

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
)

// Host is the machine that this program runs on.
type Host struct {
	Root     string // replaces "/" in paths of the host; a temporary directory in tests
	Units    Units
	Exec     Exec
	Upstream Upstream
	API      kube.API
	Now      func() time.Time
	// Lookup returns a user by name; nil means user.Lookup.
	Lookup func(name string) (*user.User, error)
	// Network is nil for that of this process.
	Network Network

	state *state // that of the host this one is a copy of; see WithAPI
	own   state
}

// state is shared by all copies of a host.
type state struct {
	sums    sums
	writing pathLocks
}

func (h *Host) shared() *state {
	if h.state != nil {
		return h.state
	}
	return &h.own
}

// WithAPI returns a copy of the host with another API client.
func (h *Host) WithAPI(api kube.API) *Host {
	return &Host{
		Root: h.Root, Units: h.Units, Exec: h.Exec, Upstream: h.Upstream, API: api, Now: h.Now, Lookup: h.Lookup, Network: h.Network, state: h.shared(),
	}
}

// Upstream is the muster command at the other end of the connection: it has
// the bundle, and it can reach the host that keeps the CA keys.
type Upstream interface {
	// Blob opens a compressed blob of the bundle by its hex SHA-256.
	Blob(ctx context.Context, sum string) (io.ReadCloser, error)
	// Sign returns a certificate for a CSR, signed on a host that has the CA's key.
	Sign(ctx context.Context, req pki.Request, csr []byte) (cert []byte, err error)
	// Authority returns the certificate of a CA, PEM.
	Authority(ctx context.Context, ca pki.CA) ([]byte, error)
	// SharedKey returns the key of a CA from a control plane that has it, PEM.
	SharedKey(ctx context.Context, ca pki.CA) ([]byte, error)
	// EncryptionKey returns a key for Secrets in etcd, by its name, from a control plane
	// that has it.
	EncryptionKey(ctx context.Context, name string) ([]byte, error)
}

// Path returns the real path, below Root, of an absolute path of the host.
func (h *Host) Path(p string) string { return filepath.Join(h.Root, p) }

// Target is Path for a file that is read through its link: an absolute target is below Root, too.
func (h *Host) Target(p string) string {
	if filepath.Join("/", h.Root) == "/" {
		return h.Path(p)
	}
	if target, err := os.Readlink(h.Path(p)); err == nil && filepath.IsAbs(target) && !strings.HasPrefix(target, h.Root) {
		return h.Path(target)
	}
	return h.Path(p)
}

// Real resolves the symbolic links in a path of the host, like filepath.EvalSymlinks, but
// the path and the targets of its links need not exist.
func (h *Host) Real(path string) (string, error) {
	root, err := filepath.EvalSymlinks(h.Root)
	if err != nil {
		return "", err
	}
	full, err := resolve(h.Path(path), 0)
	if err != nil {
		return "", err
	}
	below, err := filepath.Rel(root, full)
	if err != nil || below == ".." || strings.HasPrefix(below, "../") {
		return path, err // outside of a test's directory
	}
	return filepath.Join("/", below), nil
}

// maxLinks is the most links that the kernel follows in one path (MAXSYMLINKS).
const maxLinks = 40

func resolve(path string, links int) (string, error) {
	real, err := filepath.EvalSymlinks(path)
	if !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
		return real, err
	}
	dir, err := resolve(filepath.Dir(path), links)
	if err != nil {
		return "", err
	}
	path = filepath.Join(dir, filepath.Base(path))
	target, err := os.Readlink(path)
	switch {
	case err != nil:
		return path, nil // does not exist, or is no link
	case links == maxLinks:
		return "", &fs.PathError{Op: "follow", Path: path, Err: syscall.ELOOP}
	case !filepath.IsAbs(target):
		target = filepath.Join(dir, target)
	}
	return resolve(target, links+1)
}

// User returns a user by name. Known is false, and err nil, if the host has no such user.
func (h *Host) User(name string) (u *user.User, known bool, err error) {
	lookup := h.Lookup
	if lookup == nil {
		lookup = user.Lookup
	}
	u, err = lookup(name)
	var unknown user.UnknownUserError
	if errors.As(err, &unknown) {
		return nil, false, nil
	}
	return u, err == nil, err
}
