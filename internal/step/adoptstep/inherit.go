// SPDX-License-Identifier: Apache-2.0

package adoptstep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/templates"
)

// Inherit begins the adoption of a host. The journal records what belongs to the cluster although it
// exists already: a reset would otherwise restore some of these files, and start a kubelet with them.
type Inherit struct {
	Directories, Units []string
	// Unsettled are workloads that are not waited for. The mark keeps them, one a line: a later run must not add what
	// the adoption has broken.
	Unsettled []string `json:",omitempty"`
}

var _ = step.Declare[Inherit]("inherit", step.ReasonOther)

func (Inherit) String() string { return "the data and services of kubeadm belong to the cluster" }

// Touches returns what is inherited, and the mark.
func (i Inherit) Touches() []step.Touch {
	var all []step.Touch
	for _, dir := range i.Directories {
		all = append(all, step.Touch{Kind: step.TouchPath, Name: dir, Whole: true, Inherited: true})
	}
	for _, unit := range i.Units {
		for _, t := range (step.Unit{Name: unit}).Touches() {
			t.Inherited = true
			all = append(all, t)
		}
	}
	return append(all, step.TouchPaths(templates.AdoptingPath)...)
}

// Done reports whether the host has the mark of an adoption.
func (Inherit) Done(_ context.Context, h *host.Host) (bool, error) {
	return step.Exists(h, templates.AdoptingPath)
}

// Do writes the mark.
func (i Inherit) Do(_ context.Context, h *host.Host) error {
	return h.WriteFile(templates.AdoptingPath, 0o644, "", strings.NewReader(strings.Join(append([]string{"# `muster adopt` has not ended: run it again"}, i.Unsettled...), "\n")+"\n"))
}

// FilesKept copies files and directories to templates.KubeadmCopyDir, once. Missing ones are left out.
type FilesKept struct{ Paths, Except []string }

var _ = step.Declare[FilesKept]("files-kept", step.ReasonOther)

func (FilesKept) String() string { return "copy of kubeadm's files in " + templates.KubeadmCopyDir }

// Touches returns the copy.
func (FilesKept) Touches() []step.Touch {
	return []step.Touch{{Kind: step.TouchPath, Name: templates.KubeadmCopyDir, Whole: true}}
}

// Done reports whether there is a copy.
func (FilesKept) Done(_ context.Context, h *host.Host) (bool, error) {
	return step.Exists(h, templates.KubeadmCopyDir)
}

// Do copies to another directory, which it renames at the end. Of links it copies the files that they name.
func (k FilesKept) Do(ctx context.Context, h *host.Host) error {
	if done, err := k.Done(ctx, h); done || err != nil {
		return err
	}
	part := templates.KubeadmCopyDir + ".part"
	if err := errors.Join(os.RemoveAll(h.Path(part)), atomicfile.MkdirAll(h.Path(part), 0o700)); err != nil {
		return err
	}
	for _, root := range k.Paths {
		err := fs.WalkDir(os.DirFS(h.Root), root[1:], func(name string, _ fs.DirEntry, err error) error {
			if name = "/" + name; name == part || slices.Contains(k.Except, name) {
				return fs.SkipDir
			}
			if err == nil {
				err = copyRegular(h, name, filepath.Join(part, name))
			}
			if errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("copy %s: %w", root, err)
		}
	}
	return atomicfile.Rename(h.Path(part), h.Path(templates.KubeadmCopyDir))
}

// copyRegular copies a file with its mode, unless it is no regular one.
func copyRegular(h *host.Host, from, to string) error {
	info, err := os.Stat(h.Path(from))
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	f, err := os.Open(h.Path(from))
	if err != nil {
		return err
	}
	defer f.Close()
	return h.WriteFile(to, info.Mode().Perm(), "", f)
}

// EtcdSnapshot writes a tested snapshot of the host's member to a file, once.
type EtcdSnapshot struct{ Path string }

var _ = step.Declare[EtcdSnapshot]("etcd-snapshot", step.ReasonOther)

func (s EtcdSnapshot) String() string { return "snapshot of etcd in " + s.Path }

// Touches returns the file.
func (s EtcdSnapshot) Touches() []step.Touch { return step.TouchPaths(s.Path) }

// Done reports whether the file exists.
func (s EtcdSnapshot) Done(_ context.Context, h *host.Host) (bool, error) {
	return step.Exists(h, s.Path)
}

// Do runs muster-etcd, which needs its configuration.
func (s EtcdSnapshot) Do(ctx context.Context, h *host.Host) error {
	_, err := h.Exec.Run(ctx, nil, etcdstep.MemberCommand("snapshot", s.Path)...)
	return err
}

// Masked hides a drop-in of a unit by one of the same name in /etc, and the next step.Unit restarts the
// unit. A file that was only deleted would return with the next upgrade of its package.
type Masked struct{ Unit, DropIn string }

var _ = step.Declare[Masked]("masked", step.ReasonOther)

func (m Masked) file() step.File {
	return step.File{Path: step.UnitDir + m.Unit + ".d/" + m.DropIn, Mode: 0o644, Data: "# muster runs this service. This file hides the settings of a package.\n"}
}

func (m Masked) String() string { return fmt.Sprintf("hide %s of %s", m.DropIn, m.Unit) }

// Touches returns the file.
func (m Masked) Touches() []step.Touch { return m.file().Touches() }

// Done compares the file.
func (m Masked) Done(ctx context.Context, h *host.Host) (bool, error) { return m.file().Done(ctx, h) }

// Do writes the file.
func (m Masked) Do(ctx context.Context, h *host.Host) error {
	if err := step.MustRestart(h, m.Unit); err != nil {
		return err
	}
	return m.file().Do(ctx, h)
}

// ImportedKeys creates the file with the keys for Secrets from a configuration of kubeadm's API server.
type ImportedKeys struct{ From, Owner string }

var _ = step.Declare[ImportedKeys]("imported-keys", step.ReasonOther)

func (k ImportedKeys) String() string { return "keys for Secrets from " + k.From }

// Touches returns the file.
func (k ImportedKeys) Touches() []step.Touch { return step.TouchPaths(encryption.Path) }

// Done reports whether the host has keys.
func (k ImportedKeys) Done(_ context.Context, h *host.Host) (bool, error) {
	return step.Exists(h, encryption.Path)
}

// Do converts the configuration.
func (k ImportedKeys) Do(_ context.Context, h *host.Host) error {
	text, err := os.ReadFile(h.Path(k.From))
	if err != nil {
		return err
	}
	keys, err := encryption.Import(text)
	if err != nil {
		return fmt.Errorf("%s: %w", k.From, err)
	}
	if text, err = encryption.Render(keys); err != nil {
		return err
	}
	return h.WriteFile(encryption.Path, 0o600, k.Owner, bytes.NewReader(text))
}
