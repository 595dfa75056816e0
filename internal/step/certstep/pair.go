// SPDX-License-Identifier: Apache-2.0

package certstep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
)

// pair are the files of a certificate and its key. A program that reads them between two
// renames would have a certificate with another one's key, and could not start after a
// power cut at that moment. So both paths are links into one directory, as Kubernetes has
// them for mounted Secrets:
//
//	apiserver.crt -> apiserver.pair/current/crt
//	apiserver.key -> apiserver.pair/current/key
//	apiserver.pair/current -> 1
//
// Hosts of earlier versions have plain files until the certificate is renewed.
type pair struct {
	cert, key string // paths, in one directory
	owner     string // of the key
}

func (p pair) dir() string { return strings.TrimSuffix(p.cert, path.Ext(p.cert)) + ".pair" }

// target returns the target of a link.
func (p pair) target(name string) string { return path.Join(path.Base(p.dir()), "current", name) }

// links are the two paths with the names of their files in the directory.
func (p pair) links() []step.Link {
	return []step.Link{{Path: p.key, Target: p.target("key")}, {Path: p.cert, Target: p.target("crt")}}
}

// right reports whether both files have the right modes and owners.
func (p pair) right(h *host.Host) (bool, error) {
	for _, l := range p.links() {
		file, mode, owner := l.Path, fs.FileMode(0o644), ""
		if l.Path == p.key {
			mode, owner = 0o600, p.owner
		}
		if linked, err := linked(h, l); err != nil {
			return false, err
		} else if linked {
			file = path.Join(path.Dir(l.Path), l.Target)
		}
		right, err := h.HasAttributes(file, mode, owner)
		if err != nil || !right {
			return false, err
		}
	}
	return true, nil
}

// linked reports whether a link has its target and belongs to root.
func linked(h *host.Host, l step.Link) (bool, error) {
	if is, err := h.HasAttributes(l.Path, fs.ModeSymlink|0o777, ""); err != nil || !is {
		return false, err
	}
	target, err := os.Readlink(h.Path(l.Path))
	return err == nil && target == l.Target, err
}

// replace writes both files. After an interruption at any point the paths have the old
// pair or the new one.
func (p pair) replace(ctx context.Context, h *host.Host, cert, key []byte) error {
	if err := (step.Directory{Path: p.dir(), Mode: 0o755}).Do(ctx, h); err != nil {
		return err
	}
	unlock, err := lockDir(h.Path(p.dir()))
	if err != nil {
		return err
	}
	defer unlock()
	if err := p.adopt(ctx, h); err != nil {
		return err
	}
	if err := p.write(ctx, h, cert, key); err != nil {
		return err
	}
	return p.link(h)
}

// adopt moves a pair of plain files into the directory, before another one replaces it.
func (p pair) adopt(ctx context.Context, h *host.Host) error {
	plain := 0
	for _, l := range p.links() {
		info, err := os.Lstat(h.Path(l.Path))
		if err == nil && info.Mode().IsRegular() {
			plain++
		}
	}
	files, err := readAll(h, p.cert, p.key)
	if plain == 0 || err != nil || files == nil {
		return err
	}
	if err := p.write(ctx, h, files[0], files[1]); err != nil {
		return err
	}
	return p.link(h)
}

func (p pair) link(h *host.Host) error {
	for _, l := range p.links() {
		if linked, err := linked(h, l); err != nil {
			return err
		} else if linked {
			continue
		}
		if err := h.WriteLink(l.Path, l.Target); err != nil {
			return err
		}
	}
	return nil
}

// write puts a pair into a new directory, makes that the current one, and then removes
// the former one: the API server notices a new certificate by the end of the old file
// (k8s.io/apiserver/pkg/server/dynamiccertificates).
func (p pair) write(ctx context.Context, h *host.Host, cert, key []byte) error {
	current := path.Join(p.dir(), "current")
	former, err := os.Readlink(h.Path(current))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	next := "1"
	if former == next {
		next = "2"
	}
	dir := path.Join(p.dir(), next)
	if err := os.RemoveAll(h.Path(dir)); err != nil {
		return err
	}
	if err := (step.Directory{Path: dir, Mode: 0o755}).Do(ctx, h); err != nil {
		return err
	}
	if err := h.WriteFile(dir+"/key", 0o600, p.owner, bytes.NewReader(key)); err != nil {
		return err
	}
	if err := h.WriteFile(dir+"/crt", 0o644, "", bytes.NewReader(cert)); err != nil {
		return err
	}
	if err := h.WriteLink(current, next); err != nil {
		return err
	}
	return p.removeFormer(h)
}

// removeFormer removes all but the current directory.
func (p pair) removeFormer(h *host.Host) error {
	current, err := os.Readlink(h.Path(path.Join(p.dir(), "current")))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, dir := range []string{"1", "2"} {
		if dir != current {
			err = errors.Join(err, os.RemoveAll(h.Path(path.Join(p.dir(), dir))))
		}
	}
	return err
}

// lockDir keeps other processes from replacing the same pair: the host renews its
// certificates while an operator may be at work on it.
func lockDir(dir string) (unlock func(), err error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", dir, err), f.Close())
	}
	return func() { _ = f.Close() }, nil
}
