// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"errors"
	"path"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/templates"
)

// InPath links a program of templates.BinDir into /usr/local/bin, unless the host has its own of that name or
// the directory cannot be written.
type InPath struct{ Name string }

var _ = Declare[InPath]("in-path", Stays)

const localBin = "/usr/local/bin"

func (p InPath) link() Link {
	return Link{Path: path.Join(localBin, p.Name), Target: path.Join(templates.BinDir, p.Name)}
}

func (p InPath) String() string { return p.Name + " in the PATH" }

// Touches returns the link.
func (p InPath) Touches() []Touch { return p.link().Touches() }

// Done reports whether a shell finds the program.
func (p InPath) Done(_ context.Context, h *host.Host) (bool, error) {
	found, err := LookPath(h, p.Name)
	return found || err == nil && errors.Is(unix.Access(h.Path(localBin), unix.W_OK), unix.EROFS), err
}

// Do creates the link.
func (p InPath) Do(ctx context.Context, h *host.Host) error { return p.link().Do(ctx, h) }

// LookPath reports whether one of the usual directories has a program.
func LookPath(h *host.Host, name string) (bool, error) {
	for _, dir := range []string{localBin, "/usr/local/sbin", "/usr/bin", "/usr/sbin"} {
		if found, err := Exists(h, path.Join(dir, name)); found || err != nil {
			return found, err
		}
	}
	return false, nil
}
