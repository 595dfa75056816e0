// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/muster-project/muster/e2e/program"
)

//go:embed files/root.sh
var rootScript string

// rootPackages are the Debian packages of the images' root: what the specs call
// inside of pods. Only what none of them has is busybox's. The shell of
// busybox-static would prefer its own nc and wget to theirs; that of busybox does not.
func rootPackages() []string {
	return []string{"bash", "bind9-dnsutils", "busybox", "conntrack", "curl", "iproute2", "libc-bin", "netcat-openbsd", "wget"}
}

// imageConfigs returns how the image of each name starts. All of them have the
// same root, so a node stores it once. The names are those of the suite without
// registry and tag.
func imageConfigs() map[string]v1.Config {
	base := v1.Config{WorkingDir: "/", Env: []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}}
	starts := func(entrypoint, cmd string) v1.Config {
		c := base
		c.Entrypoint = strings.Fields(entrypoint)
		c.Cmd = strings.Fields(cmd)
		return c
	}
	pause := starts("/pause", "")
	pause.User = "65535:65535"
	return map[string]v1.Config{
		"agnhost":             starts("/agnhost", "pause"),
		"busybox":             starts("", "sh"),
		"distroless-iptables": starts("", "sh"),
		"etcd":                starts("", "etcd"),
		"glibc-dns-testing":   starts("", "bash"),
		"kitten":              starts("/agnhost", "test-webserver"),
		"nautilus":            starts("/agnhost", "test-webserver"),
		// Specs start up to 100 pods of it, and none connects to them.
		"nginx":                  starts("/pause", ""),
		"nonewprivs":             starts("", "nnp"),
		"pause":                  pause,
		"regression-issue-74839": starts("/regression-issue-74839", ""),
		"sample-apiserver":       starts("/sample-apiserver", ""),
	}
}

// rootName is the tar of the images' root file system.
const rootName = "root.tar"

// makeRoot writes the layers of the images into the directory of their programs.
// source is Kubernetes' source tree. The packages come from where this computer's
// own apt gets them.
func makeRoot(ctx context.Context, programs, source string) error {
	script := filepath.Join(programs, "root.sh")
	if err := os.WriteFile(script, []byte(rootScript), 0o644); err != nil {
		return err
	}
	sources, err := aptSources("/etc/apt")
	if err != nil {
		return err
	}
	args := []string{
		"--quiet", "--variant=extract", "--hook-dir=/usr/share/mmdebstrap/hooks/merged-usr",
		"--include=" + strings.Join(rootPackages(), ","),
		`--aptopt=Acquire::Check-Valid-Until "false"`,
		"--extract-hook=" + fmt.Sprintf("sh %q \"$1\" %q %q", script, programs, source),
	}
	for _, dir := range []string{"man", "doc", "locale"} {
		args = append(args, "--dpkgopt=path-exclude=/usr/share/"+dir+"/*")
	}
	// The suite is empty: the sources name theirs.
	args = append(args, "", filepath.Join(programs, rootName))
	_, err = program.Output(exec.CommandContext(ctx, "mmdebstrap", append(args, sources...)...))
	return err
}

// aptSources are the files that say where packages come from.
func aptSources(dir string) ([]string, error) {
	var found []string
	for _, pattern := range []string{"sources.list", "sources.list.d/*.list", "sources.list.d/*.sources"} {
		matches, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			return nil, err
		}
		found = append(found, matches...)
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("find Debian's packages: %s has no sources; the images of the tests are made from Debian's packages", dir)
	}
	return found, nil
}

// makeImages writes one tar with an image under each of the suite's names that
// imageConfigs knows. dir has the root, and as NAME.tar the second layer of
// images that have one.
func makeImages(dir string, names []string, to string) error {
	root, err := tarball.LayerFromFile(filepath.Join(dir, rootName), tarball.WithCompressedCaching)
	if err != nil {
		return fmt.Errorf("read the root of the images: %w", err)
	}
	configs := imageConfigs()
	images := map[name.Tag]v1.Image{}
	for _, full := range names {
		tag, err := name.NewTag(full, name.StrictValidation)
		if err != nil {
			return fmt.Errorf("image %s: %w", full, err)
		}
		short := path.Base(tag.RepositoryStr())
		config, ok := configs[short]
		if !ok || strings.HasPrefix(tag.RegistryStr(), "invalid.") {
			continue
		}
		layers := []v1.Layer{root}
		if own, err := tarball.LayerFromFile(filepath.Join(dir, short+".tar")); err == nil {
			layers = append(layers, own)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("image %s: %w", full, err)
		}
		// Equal images would have one ID, and pods would report the name of either.
		config.Labels = map[string]string{"name": full}
		images[tag], err = image(config, layers)
		if err != nil {
			return fmt.Errorf("image %s: %w", full, err)
		}
	}
	if err := tarball.MultiWriteToFile(to, images); err != nil {
		return fmt.Errorf("write %s: %w", to, err)
	}
	return nil
}

func image(config v1.Config, layers []v1.Layer) (v1.Image, error) {
	built, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: architecture, Config: config, RootFS: v1.RootFS{Type: "layers"},
	})
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(built, layers...)
}
