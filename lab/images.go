// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
)

// takeImages links the kernel and the root images of the machines into the lab's directory
// once: what a machine was made with has to stay while its disk lives, whatever becomes of
// the cache.
func (l *Lab) takeImages(ctx context.Context, machines []Machine, t *teller) error {
	var missing []system
	for _, s := range systems() {
		_, err := os.Stat(l.dir.path(s.image()))
		if err != nil && slices.ContainsFunc(machines, func(m Machine) bool { return m.System == s.name }) {
			missing = append(missing, s)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	kernel, roots, err := images(ctx, missing, t)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(l.dir.path(), 0o700); err != nil {
		return err
	}
	// The kernel is last, and shows that both are there. Machines that are added later
	// run the same one.
	if _, err := os.Stat(l.dir.path(kernelFile)); err != nil {
		for _, name := range []string{modulesFile, kernelFile} {
			if err := replace(filepath.Join(kernel, name), l.dir.path(name)); err != nil {
				return err
			}
		}
	}
	for i, s := range missing {
		if err := replace(filepath.Join(roots[i], baseFile), l.dir.path(s.image())); err != nil {
			return err
		}
	}
	return nil
}

// replace places a file over what an interrupted attempt has left.
func replace(from, to string) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	return place(from, to)
}

// images gives the cache directories of the kernel and of the root image of each system, all
// made at the same time if need be: one waits for processors, the others for the network.
func images(ctx context.Context, wanted []system, t *teller) (kernel string, roots []string, err error) {
	c, err := openCache()
	if err != nil {
		return "", nil, err
	}
	if err := checkPackages(ctx); err != nil {
		return "", nil, err
	}
	version, err := packageVersion(ctx, sourcePackage)
	if err != nil {
		return "", nil, err
	}
	m, err := findMirrors(ctx)
	if err != nil {
		return "", nil, err
	}
	all, ctx := errgroup.WithContext(ctx)
	built := sync.OnceValues(func() (string, error) {
		say := t.about("kernel")
		return c.get(ctx, kernelProduct(version, say), say)
	})
	all.Go(func() (err error) {
		kernel, err = built()
		return err
	})
	roots = make([]string, len(wanted))
	for i, s := range wanted {
		all.Go(func() (err error) {
			roots[i], err = rootImage(ctx, c, rootBuild{s, m, built, t.about(s.kind())})
			return err
		})
	}
	err = all.Wait()
	return kernel, roots, err
}
