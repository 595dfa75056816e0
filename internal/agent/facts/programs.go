// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/goprogram"
	"github.com/muster-project/muster/templates"
)

// imagePrograms returns the programs that muster installs in images. They are found where they
// run: containerd also keeps images that no pod uses any more.
func imagePrograms() []string {
	return append(catalogue.Images(catalogue.Names()...), "coredns")
}

// GoPrograms returns the Go programs that muster has installed on a host, and those of its
// images that run in a pod there. What cannot be read is in the error.
func GoPrograms(h *host.Host) ([]goprogram.Program, error) {
	all := []goprogram.Program{}
	var errs []error
	add := func(file, name string) {
		p, ok, err := goprogram.Read(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // processes end
			errs = append(errs, err)
		}
		p.Path = name
		if ok && !slices.ContainsFunc(all, func(have goprogram.Program) bool { return reflect.DeepEqual(have, p) }) {
			all = append(all, p)
		}
	}
	for _, dir := range []string{templates.BinDir, templates.CNIBinDir} {
		entries, err := os.ReadDir(h.Path(dir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
		for _, e := range entries {
			if e.Type().IsRegular() { // the programs of Kubernetes are links to one file
				add(h.Path(path.Join(dir, e.Name())), path.Join(dir, e.Name()))
			}
		}
	}
	processes, err := filepath.Glob(h.Path("/proc/[0-9]*/exe"))
	errs = append(errs, err)
	images := imagePrograms()
	for _, exe := range processes {
		// Kernel threads have no program.
		if name, err := os.Readlink(exe); err == nil && slices.Contains(images, filepath.Base(name)) {
			add(exe, name)
		}
	}
	return all, errors.Join(errs...)
}
