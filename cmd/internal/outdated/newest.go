// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/mod/semver"
)

// releases is a module in the output of `go list -m -u -versions -json`.
type releases struct {
	Path, Version string
	Versions      []string
	Update        *struct{ Version string } // also for modules without releases
	Retracted     []string
	Deprecated    string
	Error         *struct{ Err string }
}

// update adds the newest releases, as the module proxy lists them.
func (p *pinned) update(ctx context.Context, root string) error {
	args := []string{"list", "-m", "-e", "-u", "-versions", "-json"}
	for _, m := range p.modules {
		args = append(args, m.path)
	}
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = filepath.Join(root, filepath.Dir(p.file))
	cmd.Env = append(os.Environ(), "GOFLAGS=-mod=readonly", "GOWORK=off")
	var errOut bytes.Buffer
	cmd.Stderr = &errOut
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("list the releases of what %s pins: %w: %s", p.file, err, strings.TrimSpace(errOut.String()))
	}
	dec := json.NewDecoder(bytes.NewReader(out))
	for i := range p.modules {
		var r releases
		if err := dec.Decode(&r); err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("decode the output of go list: %w", err)
		}
		if r.Error != nil || r.Path != p.modules[i].path {
			return fmt.Errorf("list the releases of %s: %s\nWithout a connection to a module proxy this command cannot tell what is outdated: see `go env GOPROXY`",
				p.modules[i].path, why(r))
		}
		p.modules[i].choose(r)
	}
	return nil
}

func why(r releases) string {
	if r.Error == nil {
		return "the go command does not list it"
	}
	return r.Error.Err
}

// choose sets the newest patch release and the newest release.
func (m *module) choose(r releases) {
	m.patch, m.newest = m.version, m.version
	if r.Update != nil && len(r.Versions) == 0 {
		m.newest = r.Update.Version
	}
	for _, v := range r.Versions {
		if semver.Prerelease(v) != "" {
			continue
		}
		if semver.Compare(v, m.newest) > 0 {
			m.newest = v
		}
		if semver.MajorMinor(v) == semver.MajorMinor(m.version) && semver.Compare(v, m.patch) > 0 {
			m.patch = v
		}
	}
	switch {
	case len(r.Retracted) > 0:
		m.note = "(retracted: " + strings.Join(r.Retracted, " ") + ")"
	case r.Deprecated != "":
		m.note = "(deprecated: " + r.Deprecated + ")"
	}
}
