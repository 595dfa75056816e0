// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/muster-project/muster/e2e/program"
)

// upstream is the module of the tests.
const upstream = "github.com/containerd/containerd/v2/"

// place is what all contenders have in common.
type place struct {
	dir      string
	programs string // directory with containerd, runc and containerd's shim
	path     string // as in PATH
	images   *images
}

func (p place) program(name string) string { return filepath.Join(p.dir, "bin", name) }

// certificate is what the registry is known by.
func (p place) certificate() string { return filepath.Join(p.dir, "registry.pem") }

func newPlace(dir, programs string) place {
	return place{dir: dir, programs: programs, path: filepath.Join(dir, "bin") + ":" + programs}
}

// serve makes the images of the tests and serves them in a network of its own.
func (p *place) serve(ctx context.Context, busybox string) error {
	all, err := makeImages(ctx, busybox)
	if err != nil {
		return fmt.Errorf("make the images of the tests: %w", err)
	}
	if err := errors.Join(keepFiles(), ownNetwork()); err != nil {
		return err
	}
	p.images, err = serveImages(all, p.certificate())
	return err
}

// build builds what is to be tested and the tests.
func (p place) build(ctx context.Context) error {
	mod, err := program.Output(exec.CommandContext(ctx, "go", "env", "GOMOD"))
	if err != nil {
		return err
	}
	root := filepath.Dir(strings.TrimSpace(string(mod)))
	module := filepath.Join(root, "e2e", "conformance", "shim", "suite")
	builds := [][]string{
		{root, "build", "-o", p.program("containerd-shim-muster-v2"), "./cmd/containerd-shim-muster-v2"},
		{filepath.Join(root, "internal", "bundle", "modules", "cni-plugins"), "build", "-o", filepath.Join(p.dir, "bin") + "/", "tool"},
	}
	// Programs that fail on demand.
	for _, name := range []string{"runc-fp", "containerd-shim-runc-fp-v1", "cni-bridge-fp", "loopback-v2"} {
		builds = append(builds, []string{module, "build", "-o", p.program(name), upstream + "integration/failpoint/cmd/" + name})
	}
	for _, s := range suites() {
		builds = append(builds, []string{module, "test", "-c", "-vet=off", "-o", p.program(s.program()), upstream + s.pkg})
	}
	for _, b := range builds {
		cmd := exec.CommandContext(ctx, "go", b[1:]...)
		cmd.Dir = b[0]
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOFLAGS=-trimpath -gcflags=all=-dwarf=false -tags=grpcnotrace -buildvcs=false")
		if _, err := program.Output(cmd); err != nil {
			return err
		}
	}
	return nil
}
