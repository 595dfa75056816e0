// SPDX-License-Identifier: Apache-2.0

package build

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/bundle"
)

// target is how Debian's cross compiler and libraries name an architecture.
type target struct {
	triplet string // of the C compiler
	debian  string // packages with it
}

// targets are the architectures of bundle.Architectures.
var targets = map[string]target{
	"amd64": {"x86_64-linux-gnu", "gcc-x86-64-linux-gnu libc6-dev-amd64-cross"},
	"arm64": {"aarch64-linux-gnu", "gcc-aarch64-linux-gnu libc6-dev-arm64-cross"},
}

// forArchitectures returns each recipe once for every architecture of hosts. Peers are only
// compared on this computer.
func forArchitectures(recipes []recipe) []recipe {
	var all []recipe
	for _, r := range recipes {
		if r.group == bundle.Peer {
			all = append(all, r)
			continue
		}
		for _, arch := range bundle.Architectures() {
			one := r
			one.arch, one.plain, one.name = arch, r.name, bundle.NameFor(r.name, arch)
			if r.release != nil {
				one.release = r.release.on(arch)
			}
			all = append(all, one)
		}
	}
	return all
}

// on returns the release files for an architecture. A recipe names those of this computer.
func (r release) on(arch string) *release {
	r.files, r.legacy = filesOn(r.files, arch), filesOn(r.legacy, arch)
	return &r
}

func filesOn(files []releaseFile, arch string) []releaseFile {
	replace := strings.NewReplacer(runtime.GOARCH, arch).Replace
	var all []releaseFile
	for _, f := range files {
		one := releaseFile{path: replace(f.path), checksum: replace(f.checksum), program: f.program}
		if f.members != nil {
			one.members = map[string]string{}
		}
		for member, program := range f.members {
			one.members[replace(member)] = program
		}
		all = append(all, one)
	}
	return all
}

// chosen reports whether name, as a user writes it, is a recipe for one of the
// architectures. runc is that for each of them, and runc-arm64 for one.
func (r recipe) chosen(name string, architectures []string) bool {
	if r.arch == "" || r.name != r.plain && r.name == name {
		return r.name == name
	}
	return r.plain == name && slices.Contains(architectures, r.arch)
}

// on returns the workshop in which programs for an architecture are built; empty means that
// of this computer.
func (w *workshop) on(arch string) *workshop {
	if arch == "" || arch == runtime.GOARCH {
		return w
	}
	cross := *w
	cross.arch, cross.ccVersion = arch, w.crossVersions[arch]
	return &cross
}

// cc is the C compiler.
func (w *workshop) cc() string {
	if w.arch == "" {
		return "gcc"
	}
	return targets[w.arch].triplet + "-gcc"
}

// crossTools replaces tools by those for another architecture. C libraries are downloaded.
func crossTools(tools []tool, arch string) []tool {
	if arch == "" || arch == runtime.GOARCH {
		return tools
	}
	var all []tool
	for _, t := range tools {
		switch {
		case t.command == "gcc":
			t = tool{command: targets[arch].triplet + "-gcc", debian: targets[arch].debian}
		case t.pkgConfig != "":
			all = append(all, debTools()...)
			t = tool{command: "pkg-config", debian: "pkg-config"}
		}
		all = append(all, t)
	}
	return all
}

// listsAge is how old apt's lists for another architecture may become.
const listsAge = 24 * time.Hour

// apt returns the environment in which apt-get finds packages for the architecture of the
// workshop. Those for another one have lists in the cache, so that nothing changes on this
// computer.
func (w *workshop) apt(ctx context.Context) ([]string, error) {
	if w.arch == "" {
		return nil, nil
	}
	dir := filepath.Join(w.cache, "apt-"+w.arch)
	unlock, err := cache{w.cache}.lock(ctx, "apt-"+w.arch, func() {})
	if err != nil {
		return nil, err
	}
	defer unlock()
	config := filepath.Join(dir, "apt.conf")
	env := []string{"APT_CONFIG=" + config}
	updated := filepath.Join(dir, "updated")
	if info, err := os.Stat(updated); err == nil && time.Since(info.ModTime()) < listsAge {
		return env, nil
	}
	for _, sub := range []string{"state/lists/partial", "cache/archives/partial"} {
		if err := os.MkdirAll(filepath.Join(dir, sub), 0o755); err != nil {
			return nil, fmt.Errorf("create apt's lists for %s: %w", w.arch, err)
		}
	}
	text := fmt.Sprintf("APT::Architecture %q;\nAPT::Architectures { %q; };\nDir::State %q;\nDir::State::status \"/dev/null\";\nDir::Cache %q;\n"+
		"APT::Sandbox::User \"root\";\nAcquire::Languages \"none\";\n", w.arch, w.arch, filepath.Join(dir, "state"), filepath.Join(dir, "cache"))
	if err := os.WriteFile(config, []byte(text), 0o644); err != nil {
		return nil, fmt.Errorf("configure apt for %s: %w", w.arch, err)
	}
	if _, err := w.output(ctx, env, dir, "apt-get", "--error-on=any", "update"); err != nil {
		return nil, fmt.Errorf("list Debian's packages for %s: %w", w.arch, err)
	}
	return env, os.WriteFile(updated, nil, 0o644)
}

// library downloads a C library for another architecture into dir. It returns the
// environment in which pkg-config finds it; nil if that of this computer is used.
func (w *workshop) library(ctx context.Context, t tool, dir string) ([]string, error) {
	if w.arch == "" || t.pkgConfig == "" {
		return nil, nil
	}
	pkg, _, _ := strings.Cut(t.debian, " ")
	if err := (debian{pkg: pkg}).unpack(ctx, w, dir); err != nil {
		return nil, err
	}
	return []string{
		"PKG_CONFIG_SYSROOT_DIR=" + dir, "PKG_CONFIG_LIBDIR=" + filepath.Join(dir, "usr", "lib", targets[w.arch].triplet, "pkgconfig"),
	}, nil
}
