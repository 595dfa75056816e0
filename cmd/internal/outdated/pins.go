// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
)

// muster is the module of this repository; those below it are in its tree.
const muster = "github.com/muster-project/muster"

// pinned are the modules that one go.mod pins.
type pinned struct {
	name    string // of what is built: muster, or the directory below internal/bundle/modules
	file    string // the go.mod, from the top of the tree
	modules []module
}

// module is a pinned module with its releases.
type module struct {
	path, version string
	patch, newest string // stable releases; the pinned version if there is no newer one
	note          string // whether it is deprecated or retracted
}

// readPins returns what is pinned for the programs that muster installs, and then the
// modules that muster itself imports.
func readPins(root string) ([]pinned, error) {
	files, err := filepath.Glob(filepath.Join(root, "internal", "bundle", "modules", "*", "go.mod"))
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s has no internal/bundle/modules: name the top of muster's source tree with -root", root)
	}
	var all []pinned
	for _, file := range append(files, filepath.Join(root, "go.mod")) {
		p, err := readPin(root, file)
		if err != nil {
			return nil, fmt.Errorf("read the pinned versions: %w", err)
		}
		if len(p.modules) > 0 {
			all = append(all, p)
		}
	}
	return all, nil
}

func readPin(root, file string) (pinned, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return pinned{}, err
	}
	mod, err := modfile.Parse(file, text, nil)
	if err != nil {
		return pinned{}, err
	}
	rel, err := filepath.Rel(root, file)
	p := pinned{name: path.Base(mod.Module.Mod.Path), file: filepath.ToSlash(rel)}
	for _, r := range mod.Require {
		if isBuilt(mod, r) {
			p.modules = append(p.modules, module{path: r.Mod.Path, version: r.Mod.Version})
		}
	}
	return p, err
}

// isBuilt reports whether a module is what a go.mod is for: the module of its tools, or else
// a direct requirement. Those that are replaced follow another one, as the staging modules of
// Kubernetes do.
func isBuilt(mod *modfile.File, r *modfile.Require) bool {
	if len(mod.Tool) > 0 {
		return slices.ContainsFunc(mod.Tool, func(t *modfile.Tool) bool { return owner(mod, t.Path) == r.Mod.Path })
	}
	isReplaced := slices.ContainsFunc(mod.Replace, func(other *modfile.Replace) bool { return other.Old.Path == r.Mod.Path })
	return !r.Indirect && !isReplaced && !strings.HasPrefix(r.Mod.Path, muster+"/")
}

// owner returns the required module that has a package: the one with the longest path.
func owner(mod *modfile.File, pkg string) string {
	longest := ""
	for _, r := range mod.Require {
		if p := r.Mod.Path; (p == pkg || strings.HasPrefix(pkg, p+"/")) && len(p) > len(longest) {
			longest = p
		}
	}
	return longest
}
